// The commands that create and change Bloom filters.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "absl/container/inlined_vector.h"
#include "node/api/allocation_check.h"
#include "node/api/node.h"
#include "node/commands/bloom/bloom.h"
#include "node/commands/bloom/bloom_options.h"
#include "node/config/config.h"
#include "node/util/numbers.h"
#include "storage/modules/bloom/file_formats.h"
#include "storage/modules/bloom/filter.h"

namespace skein::node {
namespace {

using storage::BloomFilter;
using storage::BloomHeader;

constexpr char kBloomFull[] = "ERR non scaling filter is full";
constexpr char kBloomBadData[] = "ERR received bad data";
constexpr char kBloomTooLarge[] =
    "ERR the filter would exceed 16 GiB, 1080 layers or the lowest error rate; create one with other parameters";
constexpr char kBloomNoMemory[] =
    "OOM the filter would not fit in memory; use a lower capacity or expansion, or add memory";

// Changes the filter at a command's first key. Methods that can fail return the error reply, or null.
class BloomWriter {
 public:
  using Added = absl::InlinedVector<bool, 64>;

  explicit BloomWriter(Call& call) : call_(call), key_(call.key(1)) {}

  // False: the reply is an error.
  bool Open() {
    const auto value = ModuleBytes(FindToWrite(call_, key_), kBloomModule);
    if (!value) call_.reply->WrongType();
    value_ = value.value_or("");
    return value.has_value();
  }
  bool exists() const { return !value_.empty(); }

  const char* Create(std::optional<std::string_view> header) {
    if (!header) return kBloomTooLarge;
    if (!HasMemory(0, BloomHeader(*header).bitmap_bytes())) return kBloomNoMemory;
    return Apply(storage::kBloomLoadChunk, std::array<std::string_view, 2>{"1", *header});
  }

  const char* LoadChunk(uint64_t cursor, std::string_view chunk) {
    if (cursor <= chunk.size() || chunk.empty()) return kBloomBadData;
    const uint64_t room = BloomHeader(value_).RestOfLayer(cursor - 1 - chunk.size());
    if (chunk.size() > room)
      return "ERR the chunk does not fit the filter; pass the cursor that BF.SCANDUMP returned with it";
    return Apply(storage::kBloomLoadChunk, std::array<std::string_view, 2>{std::to_string(cursor), chunk});
  }

  // Stops at the first item for which there is no room. Logs nothing if the filter contains all.
  const char* Add(Args items, Added* added) {
    while (added->size() < items.size()) {
      const Args rest = items.subspan(added->size());
      const BloomFilter filter(value_);
      const storage::BloomItemHash hash(filter, rest[0]);
      if (filter.Contains(hash)) {
        added->push_back(false);
        continue;
      }
      const Args batch = rest.first(std::min<uint64_t>(rest.size(), filter.room()));
      const auto add = [&](storage::ModuleValue& value) {
        BloomFilter::Insert(value.bytes(), hash);
        added->push_back(true);
        for (const std::string_view item : batch.subspan(1)) added->push_back(BloomFilter::Add(value.bytes(), item));
      };
      if (const char* error = batch.empty() ? Grow(filter) : Change(storage::kBloomAdd, batch, add)) return error;
    }
    return nullptr;
  }

 private:
  const char* Grow(const BloomFilter& filter) {
    if (!filter.scaling()) return kBloomFull;
    const std::optional<storage::BloomLayer> next = IsImported(call_) ? filter.NextVendorLayer() : filter.NextLayer();
    if (!next) return kBloomTooLarge;
    if (!HasMemory(filter.bitmap_bytes(), next->bytes)) return kBloomNoMemory;
    return Apply(storage::kBloomGrow, std::array{storage::RawBytes(*next)});
  }

  // A filter above maxmemory would evict every key, including itself.
  bool HasMemory(uint64_t present, uint64_t more) const {
    if (IsImported(call_)) return true;
    if (call_.config->maxmemory != 0 && present + more > call_.config->maxmemory) return false;
    return call_.node == nullptr || (call_.node->HasWorkingMemory(more) && FitsAddressSpace(more));
  }

  const char* Apply(storage::BloomEffect effect, Args words) {
    return Change(effect, words,
                  [&](storage::ModuleValue& value) { storage::BloomType().effects()[effect].apply(value, words); });
  }

  const char* Change(storage::BloomEffect effect, Args words, absl::FunctionRef<void(storage::ModuleValue&)> change) {
    value_ = {};
    ChangeModuleValue(call_, key_, kBloomModule, effect, words, storage::kSilentEvent,
                      [&](storage::ModuleValue& value) {
                        change(value);
                        value_ = value.view();
                      });
    return exists() ? nullptr : "ERR the key is outside the slot of this command";  // see storage::SlotGuard
  }

  Call& call_;
  const storage::Key key_;
  std::string_view value_;
};

void ReplyOkOr(Call& call, const char* error) { error == nullptr ? call.reply->Ok() : call.reply->Error(error); }

void AddBloomItems(Call& call, const BloomRequest& request, Args items, bool as_array) {
  BloomWriter writer(call);
  if (!writer.Open()) return;
  if (!writer.exists()) {
    if (!request.may_create()) return call.reply->Error(kNoBloomFilter);
    if (const char* error = writer.Create(request.NewHeader(call))) return call.reply->Error(error);
  }
  BloomWriter::Added added;
  const char* const error = writer.Add(items, &added);
  // Redis also replicates an addition to a full filter. Any other error must stop an import, so it is not nested.
  if (IsImported(call)) return ReplyOkOr(call, error == kBloomFull ? nullptr : error);
  if (as_array) call.reply->Array(added.size() + (error != nullptr ? 1 : 0));
  for (const bool is_new : added) call.reply->Bool(is_new);
  if (error != nullptr) call.reply->Error(error);
}

}  // namespace

void RunBfAdd(Call& call) { AddBloomItems(call, BloomRequest(*call.config), call.argv.subspan(2), /*as_array=*/false); }

void RunBfMadd(Call& call) { AddBloomItems(call, BloomRequest(*call.config), call.argv.subspan(2), /*as_array=*/true); }

void RunBfInsert(Call& call) {
  BloomRequest request(*call.config);
  if (const char* error = request.ParseInsert(call)) return call.reply->Error(error);
  AddBloomItems(call, request, request.items(), /*as_array=*/true);
}

void RunBfReserve(Call& call) {
  BloomRequest request(*call.config);
  if (const char* error = request.ParseReserve(call.argv)) return call.reply->Error(error);
  BloomWriter writer(call);
  if (writer.Open()) ReplyOkOr(call, writer.exists() ? "ERR item exists" : writer.Create(request.NewHeader(call)));
}

void RunBfLoadchunk(Call& call) {
  int64_t cursor = 0;
  if (!ParseInt64(call.argv[2], &cursor)) return call.reply->Error("ERR Second argument must be numeric");
  const std::string_view chunk = call.argv[3];
  BloomWriter writer(call);
  if (!writer.Open()) return;
  if (writer.exists()) return ReplyOkOr(call, writer.LoadChunk(static_cast<uint64_t>(cursor), chunk));
  if (cursor != 1) return call.reply->Error(kNoBloomFilter);
  ReplyOkOr(call, BloomHeader::IsValid(chunk) ? writer.Create(chunk) : kBloomBadData);
}

void RunBfLoad(Call& call) {
  BloomWriter writer(call);
  if (!writer.Open()) return;
  if (writer.exists()) return call.reply->Error("BUSYKEY Target key name already exists.");
  const auto dump = storage::ValkeyFilterDump::Parse(call.argv[2]);
  if (!dump) return call.reply->Error(kBloomBadData);
  const char* error = writer.Create(dump->header);
  uint64_t cursor = 1;
  for (const std::string_view bitmap : dump->bitmaps) {
    cursor += bitmap.size();
    if (error == nullptr) error = writer.LoadChunk(cursor, bitmap);
  }
  ReplyOkOr(call, error);
}

}  // namespace skein::node
