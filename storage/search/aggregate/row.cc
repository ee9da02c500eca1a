#include "storage/search/aggregate/row.h"

#include "storage/base/slot.h"

namespace skein::storage::search::aggregate {

size_t Row::memory() const {
  size_t bytes = sizeof(Row) + rank.size() + document.key.size();
  for (const Value& value : values) bytes += value.memory();
  return bytes;
}

void Row::Encode(PartEncoder& out) const {
  out.String(rank);
  for (const Value& value : values) value.Encode(out);
  out.String(document.key);
  out.Integer(document.slot);
}

Row Row::Decode(PartDecoder& in, size_t columns) {
  Row row;
  row.rank = in.String();
  row.values.resize(columns);
  for (Value& value : row.values) value = Value::Decode(in);
  row.document.key = in.String();
  row.document.slot = static_cast<uint16_t>(in.Integer(kSlots - 1));
  return row;
}

}  // namespace skein::storage::search::aggregate
