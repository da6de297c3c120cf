// A member of a ring in C++. ../why.test.mjs describes it.
#include <iostream>
#include <zkcoord.hpp>

int main(int, char **argv) {
    auto client = zkcoord::Client::connect(argv[1]);
    auto held = client.mutex(argv[2]).acquire();  // here
    std::cout << "held" << std::endl;
    std::cin.get();
    auto next = client.mutex(argv[3]).acquire();
}
