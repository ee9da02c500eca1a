#include "ops/admin/archive/spool.h"

#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr size_t kSpoolBufferBytes = size_t{4} << 20;

size_t SizeOfPieces(std::initializer_list<std::string_view> pieces) {
  size_t size = 0;
  for (const std::string_view piece : pieces) size += piece.size();
  return size;
}

}  // namespace

absl::Status BinSpool::WriteChunk(Bin& bin, std::initializer_list<std::string_view> pieces) {
  const Place previous = std::exchange(bin.last, {file_->size(), SizeOfPieces(pieces)});
  RETURN_IF_ERROR(file_->Append({reinterpret_cast<const char*>(&previous), sizeof(previous)}));
  for (const std::string_view piece : pieces) RETURN_IF_ERROR(file_->Append(piece));
  return absl::OkStatus();
}

absl::Status BinSpool::Flush() {
  if (std::exchange(buffered_, 0) == 0) return absl::OkStatus();
  for (Bin& bin : bins_) {
    if (!bin.buffer.empty()) RETURN_IF_ERROR(WriteChunk(bin, {bin.buffer}));
    std::string().swap(bin.buffer);
  }
  return absl::OkStatus();
}

absl::Status BinSpool::Append(size_t bin, std::initializer_list<std::string_view> pieces) {
  const size_t size = SizeOfPieces(pieces);
  if (buffered_ + size > kSpoolBufferBytes) RETURN_IF_ERROR(Flush());
  if (size > kSpoolBufferBytes) return WriteChunk(bins_[bin], pieces);
  for (const std::string_view piece : pieces) bins_[bin].buffer += piece;
  buffered_ += size;
  return absl::OkStatus();
}

absl::Status BinSpool::Read(size_t bin, absl::FunctionRef<absl::Status(std::string_view chunk)> on_chunk) {
  RETURN_IF_ERROR(Flush());
  std::vector<Place> places;
  for (Place place = bins_[bin].last; place.size != 0;) {
    places.push_back(place);
    RETURN_IF_ERROR(file_->Read(place.offset, &place, sizeof(place)));
  }
  std::string chunk;
  for (auto place = places.rbegin(); place != places.rend(); ++place) {
    chunk.resize(place->size);
    RETURN_IF_ERROR(file_->Read(place->offset + sizeof(Place), chunk.data(), chunk.size()));
    RETURN_IF_ERROR(on_chunk(chunk));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
