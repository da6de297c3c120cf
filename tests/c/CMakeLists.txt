# The tests of the C and C++ headers, against the debug build in LIBRARIES. .ci/suites/c.sh builds them, and gives CTest a server.
#
# Each file with a main function becomes the test NAME.asan, and FULL adds NAME.plain and NAME.valgrind. threads.c becomes only
# NAME.tsan, and wrapper_service.cpp, which needs C++20, NAME.asan and NAME.tsan.
cmake_minimum_required(VERSION 3.21)
project(zkcoord_tests LANGUAGES C CXX)
enable_testing()

get_filename_component(root ../.. ABSOLUTE)
set(CMAKE_C_STANDARD 11)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_LINK_DEPENDS_NO_SHARED ON)
add_compile_definitions(_GNU_SOURCE)
add_compile_options(-pthread -g1 -Wall -Wextra -Wconversion -Wpedantic -Werror)
include_directories("${root}/include" "${PROJECT_BINARY_DIR}")
link_directories("${LIBRARIES}")
# dlopen.c must not be linked with the library.
link_libraries(-pthread -Wl,--as-needed zkcoord)

set(asan -fsanitize=address,undefined -fno-sanitize-recover=all)
set(tsan -fsanitize=thread)
set(asan_standard 20)
set(tsan_standard 20)
set(plain_standard 17)

# The first example of zkcoord.h, for header_example.c.
execute_process(COMMAND sed -n [[/@code/,/@endcode/{/@endcode/q;/@code/d;s/^ \* \{0,1\}//;p}]] "${root}/include/zkcoord.h"
                OUTPUT_VARIABLE example COMMAND_ERROR_IS_FATAL ANY)
file(GENERATE OUTPUT header_example.inc CONTENT "${example}")

# The second file of each program in C++, and their precompiled headers.
foreach(flavour asan plain)
  add_library(other_${flavour} OBJECT EXCLUDE_FROM_ALL wrapper_other.cpp)
  set_target_properties(other_${flavour} PROPERTIES CXX_STANDARD ${${flavour}_standard})
  target_compile_options(other_${flavour} PRIVATE ${${flavour}})
  target_precompile_headers(other_${flavour} PRIVATE precompiled.hpp)
endforeach()

function(add_program name source flavour)
  set(program ${name}.${flavour})
  add_executable(${program} "${source}")
  target_compile_options(${program} PRIVATE ${${flavour}})
  target_link_options(${program} PRIVATE ${${flavour}})
  if(source MATCHES "cpp$")
    set_target_properties(${program} PROPERTIES CXX_STANDARD ${${flavour}_standard})
  endif()
  if(source MATCHES "cpp$" AND TARGET other_${flavour})
    target_link_libraries(${program} other_${flavour})
    target_precompile_headers(${program} REUSE_FROM other_${flavour})
  endif()
  add_dependencies(${name} ${program})
  add_test(NAME ${program} COMMAND ${program} WORKING_DIRECTORY "${root}")
endfunction()

function(add_valgrind_test name)
  set(leaks full)
  # The memory that a forked child abandons with its parent's objects is not a leak.
  if(name MATCHES "^fork|^wrapper$")
    set(leaks no)
  endif()
  # The long forms would take hours. Valgrind runs one thread at a time, and by default a busy one can starve the one that renews leases.
  add_test(NAME ${name}.valgrind WORKING_DIRECTORY "${root}"
           COMMAND env ZKCOORD_FULL= valgrind --quiet --fair-sched=yes --error-exitcode=99 --leak-check=${leaks} --show-leak-kinds=definite
                   --errors-for-leak-kinds=definite --suppressions=tests/c/valgrind.supp $<TARGET_FILE:${name}.plain>)
endfunction()

file(GLOB sources *.c *.cpp)
foreach(source IN LISTS sources)
  file(STRINGS "${source}" main REGEX "^int main")
  if(NOT main)
    continue()
  endif()
  get_filename_component(name "${source}" NAME_WE)
  add_custom_target(${name})
  if(name STREQUAL "threads")
    add_program(${name} "${source}" tsan)
    continue()
  endif()
  add_program(${name} "${source}" asan)
  if(name STREQUAL "wrapper_service")
    add_program(${name} "${source}" tsan)
  elseif(FULL)
    add_program(${name} "${source}" plain)
    # Valgrind is too slow for the deadlines of hostile.c and tasks.c, and has signal masks of its own. One program in C++ is enough.
    if(NOT name MATCHES "^(hostile|signals|tasks)$|^wrapper_")
      add_valgrind_test(${name})
    endif()
  endif()
endforeach()

add_library(hidden SHARED wrapper_hidden.cpp)
set_target_properties(hidden PROPERTIES CXX_STANDARD 17 CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
target_link_libraries(wrapper.asan hidden)
if(FULL)
  target_link_libraries(wrapper.plain hidden)
endif()
