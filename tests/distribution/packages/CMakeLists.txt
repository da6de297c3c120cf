# Builds lock.c with the library of this checkout, as FetchContent does.
cmake_minimum_required(VERSION 3.16)
project(lock LANGUAGES C)

add_subdirectory(../../.. zkcoord)
add_executable(lock lock.c)
target_link_libraries(lock PRIVATE zkcoord::static)
set_target_properties(lock PROPERTIES RUNTIME_OUTPUT_DIRECTORY "$<1:${CMAKE_BINARY_DIR}>")
