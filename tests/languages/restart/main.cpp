// A holder in C++ that never looks at its guard. ../README.md describes it.
#include <iostream>
#include <zkcoord.hpp>

int main(int, char **argv) {
    auto client = zkcoord::Client::connect(argv[1]);
    auto guard = client.mutex(argv[2]).acquire();
    std::cout << "locked" << std::endl;
    std::cin.get();
}
