# For FetchContent (SOURCE_SUBDIR client) and add_subdirectory(). Provides the target orlop::orlop for C and C++, as
# find_package(orlop) does. Meson does the build.
cmake_minimum_required(VERSION 4.4)
project(orlop LANGUAGES NONE)

if(CMAKE_CROSSCOMPILING)
    message(FATAL_ERROR "FetchContent cannot cross-compile liborlop. Install it into the sysroot, and use find_package(orlop).")
endif()

set(builder "${CMAKE_CURRENT_SOURCE_DIR}/install/build")
execute_process(COMMAND "${builder}" --check RESULT_VARIABLE failed ERROR_VARIABLE why)
if(failed)
    message(FATAL_ERROR "${why}")
endif()

set(out "${CMAKE_CURRENT_BINARY_DIR}/liborlop")
set(libraries "${out}/lib/liborlop.so.0" "${out}/lib/liborlop-server.so.0")
add_custom_target(orlop_build ALL COMMAND "${builder}" "${out}"
    BYPRODUCTS ${libraries} "${out}/include/orlop.h" "${out}/include/orlop.hpp" COMMENT "Building liborlop" USES_TERMINAL VERBATIM)

file(MAKE_DIRECTORY "${out}/include") # CMake checks this before the build
add_library(orlop::orlop SHARED IMPORTED GLOBAL)
set_target_properties(orlop::orlop PROPERTIES
    IMPORTED_LOCATION "${out}/lib/liborlop.so.0"
    IMPORTED_SONAME liborlop.so.0
    INTERFACE_INCLUDE_DIRECTORIES "${out}/include")
add_dependencies(orlop::orlop orlop_build)

# The two must be in one directory: liborlop loads the server from there.
install(PROGRAMS ${libraries} TYPE LIB)
