#include "node/commands/bloom/bloom.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <span>

#include "fmt/format.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/modules/bloom/filter.h"

namespace skein::node {
namespace {

using storage::BloomFilter;

// As in Redis, a key of another type contains nothing.
void RunBfExists(Call& call) {
  const std::string_view value = ModuleBytes(FindToRead(call, call.key(1)), kBloomModule).value_or("");
  const Args items = call.argv.subspan(2);
  if (value.empty()) {
    for (size_t i = 0; i < items.size(); ++i) call.reply->Bool(false);
    return;
  }
  const BloomFilter filter(value);
  for (const std::string_view item : items) call.reply->Bool(filter.Contains({filter, item}));
}

void RunBfMexists(Call& call) {
  call.reply->Array(call.argv.size() - 2);
  RunBfExists(call);
}

void RunBfCard(Call& call) {
  const auto value = ModuleBytes(FindToRead(call, call.key(1)), kBloomModule);
  if (!value) return call.reply->WrongType();
  call.reply->Integer(value->empty() ? 0 : static_cast<int64_t>(BloomFilter(*value).head().items));
}

void RunBfInfo(Call& call) {
  if (call.argv.size() > 3) return WrongArity(*call.spec, call.reply);
  const auto value = RequireBloomFilter(call, FindToRead(call, call.key(1)));
  if (!value) return;
  const BloomFilter filter(*value);
  const uint64_t layers = filter.head().layers;
  uint64_t capacity = 0;
  for (size_t i = 0; i < layers; ++i) capacity += filter.layer(i).capacity;
  const struct Field {
    std::string_view option, label;
    uint64_t number;
    bool present = true;
  } all[] = {
      {"capacity", "Capacity", capacity},
      {"size", "Size", 32 + 64 * layers + filter.bitmap_bytes()},  // what it takes in Redis
      {"filters", "Number of filters", layers},
      {"items", "Number of items inserted", filter.head().items},
      {"expansion", "Expansion rate", filter.head().expansion, filter.scaling()},
  };
  std::span<const Field> fields = all;
  if (call.argv.size() == 3) {
    const Field* const found =
        std::ranges::find_if(all, [&](const Field& f) { return IsWord(call.argv[2], f.option); });
    if (found == std::end(all)) return call.reply->Error("Invalid information value");
    fields = {found, 1};
  }
  const bool labelled = fields.size() > 1 || call.reply->resp() == 3;
  labelled ? call.reply->Map(fields.size()) : call.reply->Array(1);
  for (const Field& field : fields) {
    if (labelled) call.reply->Status(field.label);
    field.present ? call.reply->Integer(static_cast<int64_t>(field.number)) : call.reply->Null();
  }
}

void RunBfDebug(Call& call) {
  const auto value = RequireBloomFilter(call, FindToRead(call, call.key(1)));
  if (!value) return;
  const BloomFilter filter(*value);
  const storage::BloomHead& head = filter.head();
  const int width = filter.valkey() || (head.flags & storage::BloomHead::kHash64) != 0 ? 64 : 32;
  call.reply->Array(1 + head.layers);
  // The unary plus copies a packed field, to which no reference can bind.
  call.reply->Bulk(fmt::format("size:{}", +head.items));
  for (size_t i = 0; i < head.layers; ++i) {
    const storage::BloomLayer layer = filter.layer(i);
    call.reply->Bulk(fmt::format("bytes:{} bits:{} hashes:{} hashwidth:{} capacity:{} size:{} ratio:{:g}", +layer.bytes,
                                 +layer.bits, +layer.hashes, width, +layer.capacity, +layer.items, filter.ErrorOf(i)));
  }
}

void RunBfScandump(Call& call) {
  // Less than Redis's 16 MiB, so that neither this nor BF.LOADCHUNK delays other clients.
  constexpr uint64_t kChunkBytes = 1 << 20;
  const auto value = RequireBloomFilter(call, FindToRead(call, call.key(1)));
  if (!value) return;
  int64_t cursor = 0;
  if (!ParseInt64(call.argv[2], &cursor)) return call.reply->Error("Second argument must be numeric");
  const BloomFilter filter(*value);
  call.reply->Array(2);
  if (cursor == 0) {
    call.reply->Integer(1);
    return call.reply->Bulk(filter.bytes());
  }
  const uint64_t offset = static_cast<uint64_t>(cursor) - 1, size = std::min(filter.RestOfLayer(offset), kChunkBytes);
  call.reply->Integer(size == 0 ? 0 : cursor + static_cast<int64_t>(size));
  call.reply->BulkHead(size);
  if (size != 0) filter.Read(offset, size, [&](std::string_view part) { call.reply->Raw(part); });
  call.reply->Raw("\r\n");
}

constexpr uint32_t kAclBloom = ModuleAcl(kBloomModule);
constexpr uint32_t kBloomWrite = kFlagWrite | kFlagDenyOom, kBloomRead = kFlagReadonly | kFlagFast;

constexpr CommandSpec kBloomCommands[] = {
    OnKeys("bf.add", 3, kBloomWrite | kFlagFast, kAclBloom, RunBfAdd, kKeyRwAccessUpdate),
    OnKeys("bf.madd", -3, kBloomWrite | kFlagFast, kAclBloom, RunBfMadd, kKeyRwAccessUpdate),
    OnKeys("bf.insert", -4, kBloomWrite | kFlagFast, kAclBloom, RunBfInsert, kKeyRwAccessUpdate),
    OnKeys("bf.reserve", -4, kBloomWrite | kFlagFast, kAclBloom, RunBfReserve, kKeyRwInsert),
    OnKeys("bf.loadchunk", 4, kBloomWrite, kAclBloom, RunBfLoadchunk, kKeyRwUpdate),
    OnKeys("bf.load", 3, kBloomWrite, kAclBloom, RunBfLoad, kKeyRwInsert),
    OnKeys("bf.exists", 3, kBloomRead, kAclBloom, RunBfExists, kKeyRoAccess),
    OnKeys("bf.mexists", -3, kBloomRead, kAclBloom, RunBfMexists, kKeyRoAccess),
    OnKeys("bf.card", 2, kBloomRead, kAclBloom, RunBfCard, kKeyRoAccess),
    OnKeys("bf.info", -2, kBloomRead, kAclBloom, RunBfInfo, kKeyRoAccess),
    OnKeys("bf.debug", 2, kBloomRead, kAclBloom, RunBfDebug, kKeyRoAccess),
    OnKeys("bf.scandump", 3, kFlagReadonly, kAclBloom, RunBfScandump, kKeyRoAccess),
};

}  // namespace

std::optional<std::string_view> RequireBloomFilter(Call& call, const storage::Entry* entry) {
  const auto value = ModuleBytes(entry, kBloomModule);
  if (value && !value->empty()) return value;
  value ? call.reply->Error(kNoBloomFilter) : call.reply->WrongType();
  return std::nullopt;
}

std::span<const CommandSpec> BloomCommands() { return kBloomCommands; }

}  // namespace skein::node
