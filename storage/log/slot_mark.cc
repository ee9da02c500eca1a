#include "storage/log/slot_mark.h"

#include "glog/logging.h"
#include "storage/log/record.h"

namespace skein::storage {

void AppendSlotMark(const SlotMark& mark, UnixMillis time, Log* log) {
  const std::string name = std::string(kSlotMarkEffect) + mark.owned + "/" + mark.open + "/" + mark.changes;
  std::string record(kRecordHeaderSize, '\0');
  AppendResp({name, "0"}, &record);
  const uint64_t size = record.size() - kRecordHeaderSize;
  EncodeRecordHeaderUnsummed({.level = kSlotMarkLevel, .lsn = log->end(), .time = time, .body_size = size},
                             record.data());
  const absl::Status appended = log->AppendRecords(record, /*disposable=*/false);
  CHECK(appended.ok()) << appended;
}

std::optional<SlotMark> ReadSlotMark(std::string_view body) {
  constexpr std::string_view kArrayOfTwo = "*2\r\n$";
  if (!body.starts_with(kArrayOfTwo)) return std::nullopt;
  body.remove_prefix(body.find('\n', kArrayOfTwo.size()) + 1);
  if (!body.starts_with(kSlotMarkEffect)) return std::nullopt;
  body.remove_prefix(kSlotMarkEffect.size());
  SlotMark mark;
  for (std::string* const field : {&mark.owned, &mark.open, &mark.changes}) {
    const size_t end = body.find_first_of("/\r");
    *field = body.substr(0, end);
    body.remove_prefix(end + 1);
  }
  return mark;
}

}  // namespace skein::storage
