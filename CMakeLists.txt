# For FetchContent and add_subdirectory: builds libzkcoord with cargo, and defines the targets of the installed package.
#   zkcoord::zkcoord   the shared library
#   zkcoord::static    the static library, with the system libraries that it needs
#   zkcoord::server    the program zkcoord-memory-server, for tests
cmake_minimum_required(VERSION 3.16)
project(zkcoord LANGUAGES C)

option(ZKCOORD_TLS "Build zkcoord with TLS" ON)

find_program(ZKCOORD_CARGO cargo HINTS "$ENV{HOME}/.cargo/bin")
if(NOT ZKCOORD_CARGO)
  message(FATAL_ERROR "zkcoord needs Rust, but cargo was not found; get it from https://rustup.rs")
endif()
if(CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "zkcoord is built for this machine only; for another, use find_package with its tarball")
endif()

set(folder "${CMAKE_CURRENT_BINARY_DIR}/target")
if(IS_ABSOLUTE "$ENV{CARGO_TARGET_DIR}")
  set(folder "$ENV{CARGO_TARGET_DIR}")
endif()
set(build "${ZKCOORD_CARGO}" build --locked --release --package zkcoord-ffi --package zkcoord-memory-server --target-dir "${folder}")
# Rust links musl statically by default, and then makes no shared libraries.
list(APPEND build --config [=[target.'cfg(target_env = "musl")'.rustflags = ["-Ctarget-feature=-crt-static"]]=])
if(NOT ZKCOORD_TLS)
  list(APPEND build --no-default-features)
endif()

set(shared "${folder}/release/${CMAKE_SHARED_LIBRARY_PREFIX}zkcoord${CMAKE_SHARED_LIBRARY_SUFFIX}")
set(static "${folder}/release/${CMAKE_STATIC_LIBRARY_PREFIX}zkcoord${CMAKE_STATIC_LIBRARY_SUFFIX}")
set(server "${folder}/release/zkcoord-memory-server${CMAKE_EXECUTABLE_SUFFIX}")
set(products "${shared}" "${static}" "${server}")

add_library(zkcoord::zkcoord SHARED IMPORTED GLOBAL)
add_library(zkcoord::static STATIC IMPORTED GLOBAL)
if(WIN32)
  set(system_libraries advapi32 bcrypt dbghelp ntdll userenv ws2_32)
  list(APPEND products "${shared}.lib")
  set_target_properties(zkcoord::zkcoord PROPERTIES IMPORTED_IMPLIB "${shared}.lib")
  set_target_properties(zkcoord::static PROPERTIES INTERFACE_COMPILE_DEFINITIONS ZKCOORD_STATIC)
elseif(APPLE)
  set(system_libraries iconv)
else()
  set(system_libraries util rt pthread m dl)
  # Programs load it by its SONAME.
  file(STRINGS ffi/build.rs soname REGEX "-soname,")
  string(REGEX MATCH "libzkcoord[.]so[.][0-9.]+" soname "${soname}")
  list(APPEND build COMMAND "${CMAKE_COMMAND}" -E create_symlink libzkcoord.so "${folder}/release/${soname}")
  set_target_properties(zkcoord::zkcoord PROPERTIES IMPORTED_SONAME "${soname}")
endif()

add_custom_target(zkcoord_cargo
  COMMAND ${build}
  BYPRODUCTS ${products}
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}"
  USES_TERMINAL VERBATIM
)
add_dependencies(zkcoord::zkcoord zkcoord_cargo)
add_dependencies(zkcoord::static zkcoord_cargo)
set_target_properties(zkcoord::zkcoord zkcoord::static PROPERTIES
  INTERFACE_INCLUDE_DIRECTORIES "${CMAKE_CURRENT_SOURCE_DIR}/include"
)
set_target_properties(zkcoord::zkcoord PROPERTIES IMPORTED_LOCATION "${shared}")
set_target_properties(zkcoord::static PROPERTIES
  IMPORTED_LOCATION "${static}"
  INTERFACE_LINK_LIBRARIES "${system_libraries}"
)

add_executable(zkcoord::server IMPORTED GLOBAL)
add_dependencies(zkcoord::server zkcoord_cargo)
set_target_properties(zkcoord::server PROPERTIES IMPORTED_LOCATION "${server}")
