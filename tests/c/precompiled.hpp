// The headers that take most of the time to compile a test in C++, for the compiler to precompile them once.
#include "zkcoord.hpp"

#include <atomic>
#include <fstream>
#include <future>
#include <shared_mutex>
