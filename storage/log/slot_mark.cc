#include "storage/log/slot_mark.h"

namespace skein::storage {

void AppendSlotMark(const SlotMark& mark, UnixMillis time, Log* log) {
  const std::string name = std::string(kSlotMarkEffect) + mark.owned + "/" + mark.open + "/" + mark.changes;
  const std::string_view db = "0";
  log->AppendEffect(0, kNoSlot, LoggedEffect(name, {}, {&db, 1}, {}, kSlotMarkLevel));
  log->EndRecord(time);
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
