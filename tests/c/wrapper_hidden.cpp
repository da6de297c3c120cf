// A shared library that hides its symbols, for wrapper.cpp.
#include "zkcoord/base.hpp"

[[gnu::visibility("default")]] void throw_from_a_library() { throw zkcoord::Error(zkcoord::Status::lock_lost, "lost"); }
