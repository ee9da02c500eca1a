// The system headers that most sources include. Sanitizer builds precompile them (precompiled.bzl).
#ifndef SKEIN_OPS_BAZEL_SYSTEM_HEADERS_H_
#define SKEIN_OPS_BAZEL_SYSTEM_HEADERS_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <bitset>
#include <charconv>
#include <chrono>
#include <cmath>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "fmt/format.h"
#include "glog/logging.h"
#include "google/protobuf/message.h"
#include "gtest/gtest.h"

#endif  // SKEIN_OPS_BAZEL_SYSTEM_HEADERS_H_
