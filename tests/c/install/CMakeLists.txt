# Builds the examples as a project of a user would: with find_package. See .ci/suites/libzkcoord.sh.
cmake_minimum_required(VERSION 3.16)
project(consumer LANGUAGES C CXX)

find_package(zkcoord 0.1 CONFIG REQUIRED)

add_compile_options(-Wall -Wextra -Wpedantic -Werror)
set(CMAKE_NO_SYSTEM_FROM_IMPORTED ON) # shows warnings in zkcoord's headers
set(CMAKE_C_STANDARD 11)
set(CMAKE_CXX_EXTENSIONS OFF)

function(example program library)
  add_executable(${program} ${ARGN})
  target_link_libraries(${program} PRIVATE ${library})
endfunction()

foreach(name lock counter rate_limit absent_keys)
  set(source "${CMAKE_CURRENT_LIST_DIR}/../../../examples/${name}")
  example(${name}-cpp17 zkcoord::zkcoord ${source}.cpp)
  set_target_properties(${name}-cpp17 PROPERTIES CXX_STANDARD 17)
  example(${name}-cpp20 zkcoord::zkcoord ${source}.cpp)
  set_target_properties(${name}-cpp20 PROPERTIES CXX_STANDARD 20)
endforeach()

example(lock-c-static zkcoord::static ${CMAKE_CURRENT_LIST_DIR}/../../../examples/lock.c)
example(lock-cpp-static zkcoord::static ${CMAKE_CURRENT_LIST_DIR}/../../../examples/lock.cpp)
set_target_properties(lock-cpp-static PROPERTIES CXX_STANDARD 17)
