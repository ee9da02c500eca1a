// What a module type implements. The keyspace, snapshots, logs, replication, migration and the tools use nothing else.
//
// A value is a string of 1 to ModuleValue::kMaxBytes unaligned bytes, which is stored next to its key. It holds the
// data or points to it. Snapshots and COPY copy these bytes and call Share. Another thread may then read and drop the
// copy, so a change must first copy the shared parts that it touches.
#ifndef SKEIN_STORAGE_MODULES_MODULE_TYPE_H_
#define SKEIN_STORAGE_MODULES_MODULE_TYPE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/relocator.h"

namespace skein::storage {

using ModuleWords = std::span<const std::string_view>;

// A value that is being created or changed.
class ModuleValue {
 public:
  static constexpr size_t kMaxBytes = 60000;

  // Empty if the key does not exist. It is created only if Resize is called.
  virtual std::span<char> bytes() = 0;
  // Keeps the bytes that fit, and returns their address. Earlier views become invalid. `size` is not 0.
  virtual char* Resize(size_t size) = 0;
  // Drops another value of this type, in the background if it is large: the previous one, or a detached part.
  virtual void DropLater(std::string_view value) = 0;

  std::string_view view() {
    const std::span<char> all = bytes();
    return {all.data(), all.size()};
  }

 protected:
  ~ModuleValue() = default;
};

// A change as it is logged: "NAME key word ...". It is deterministic, and depends on no directive.
struct ModuleEffect {
  static constexpr size_t kAny = SIZE_MAX;

  std::string_view name;   // unique among all effects
  std::string_view event;  // the usual keyspace event; a name with a dot has class `d`
  size_t least, most;      // words after the key
  // Returns what is wrong with the words, or null. May itself be null.
  const char* (*check)(ModuleWords words);
  // Must tolerate all checked words on any value, also a missing one: if they do not fit, it changes nothing.
  void (*apply)(ModuleValue& value, ModuleWords words);
};

// Identifies the layout of a value in RDB files and DUMP payloads.
struct ModuleFormat {
  std::string_view name;  // nine characters; also the reply to TYPE
  uint32_t version;
};

// The tagged fields of a value in an RDB file. After a call has returned false, the value is rejected.
class ModuleReader {
 public:
  virtual bool NextIsString() = 0;  // consumes nothing, and false is not an error
  virtual bool Unsigned(uint64_t* number) = 0;
  virtual bool Double(double* number) = 0;
  // `*text` is valid until the next call.
  virtual bool String(std::string_view* text) = 0;
  virtual bool StringInParts(absl::FunctionRef<void(std::string_view part)> part) = 0;
  // Returns false.
  virtual bool Damaged(std::string_view why) = 0;
  // For an intact value that Skein cannot hold, so that its key can be skipped. `what`: "a JSON document with …".
  // Returns false.
  virtual bool Unsupported(std::string_view what) = 0;

 protected:
  ~ModuleReader() = default;
};

class ModuleWriter {
 public:
  using PartSink = absl::FunctionRef<void(std::string_view)>;
  using Parts = absl::FunctionRef<void(PartSink)>;

  virtual void Unsigned(uint64_t number) = 0;
  virtual void Double(double number) = 0;
  virtual void String(std::string_view text) = 0;
  // A string that is not collected in memory. `parts` passes its `size` bytes in order, and may be called twice.
  virtual void StringInParts(uint64_t size, bool compressible, Parts parts) = 0;

 protected:
  ~ModuleWriter() = default;
};

// Stateless. Any thread.
class ModuleType {
 public:
  // `effect` is an index into effects(). `words` follow the key.
  using EffectSink = absl::FunctionRef<void(size_t effect, ModuleWords words)>;
  using CommandSink = absl::FunctionRef<void(std::string_view command, ModuleWords words)>;

  // The allocated bytes that the value points to. Called twice per change. Sharing must not alter the result.
  virtual size_t OutsideBytes(std::string_view value) const = 0;
  virtual void Share(std::string_view value) const = 0;
  // Gives up about 0.1 ms worth of the value's share. True: call again, with the bytes as this call has left them.
  virtual bool DropSome(std::span<char> value) const = 0;
  // The value will be saved once and then dropped, so Save may release what it has written.
  virtual void ReadOnce(std::span<char> /*value*/) const {}
  // See EntryOps::RelocateValue.
  virtual uint64_t Relocate(std::span<char> value, uint64_t cursor, Relocator* relocator) const = 0;

  // All that Load reads.
  virtual std::span<const ModuleFormat> formats() const = 0;
  // The one that Save writes.
  virtual ModuleFormat FormatOf(std::string_view value) const = 0;
  // The input is not trusted. After a failure, `value` is dropped unless it is still empty.
  virtual bool Load(const ModuleFormat& format, ModuleReader& in, ModuleValue& value) const = 0;
  // Equal values must give equal fields, because digests are computed from them.
  virtual void Save(std::string_view value, ModuleWriter& out) const = 0;

  virtual std::span<const ModuleEffect> effects() const = 0;
  // The effects that build the value at a missing key, of about 64 KiB each at most. For migration and skein-aof.
  virtual void Rebuild(std::string_view value, EffectSink emit) const = 0;
  // Translates an effect for a replica that runs Redis or Valkey. `before` is empty for a missing key. False, with
  // nothing emitted: the replica gets the whole value by RESTORE.
  virtual bool ToCommands(size_t effect, ModuleWords words, std::string_view before, bool valkey,
                          CommandSink emit) const = 0;
  // Why the module of Redis or Valkey cannot load values of this format, if it cannot.
  virtual std::optional<std::string_view> Incompatibility(const ModuleFormat& /*format*/, bool /*valkey*/) const {
    return std::nullopt;
  }

 protected:
  ~ModuleType() = default;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_MODULE_TYPE_H_
