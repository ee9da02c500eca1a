#include "node/forward/request_texts.h"

#include <memory>
#include <utility>

#include "node/forward/link_frame.h"
#include "node/forward/reply_plan.h"

namespace skein::node {

void RequestTexts::Share(size_t begin, RequestPart* part) const {
  part->text_begin = base_ + begin;
  part->text_size = shared_.size() - begin;
}

void RequestTexts::Copy(std::string_view text, RequestPart* part) {
  if (text.size() >= kLarge) [[unlikely]] {
    Buffer own;
    s_.Append(&own, text);
    return Adopt(std::move(own), part);
  }
  const size_t begin = shared_.size();
  s_.Append(&shared_, text);
  Share(begin, part);
}

void RequestTexts::Encode(Args words, RequestPart* part) {
  const size_t room = RoomForCommand(words), begin = shared_.size();
  Buffer own;
  Buffer* const buffer = room >= kLarge ? &own : &shared_;
  if (s_.Reserve(buffer, room)) AppendCommand(words, buffer);
  own.empty() ? Share(begin, part) : Adopt(std::move(own), part);
}

void RequestTexts::Adopt(Buffer text, RequestPart* part) {
  if (text.size() < kLarge) return Copy(text.view(), part);
  part->text_begin = base_ + shared_.size();
  own_bytes_ += part->text_size = text.size();
  part->own_text = std::make_shared<Buffer>(std::move(text));
}

void RequestTexts::Replace(std::string_view text, RequestPart* part) {
  Release(part);
  part->own_text = std::make_shared<Buffer>();
  s_.Append(part->own_text.get(), text);
  own_bytes_ += part->text_size = part->own_text->size();
}

void RequestTexts::ReleaseBefore(const RequestPart* first) {
  const size_t done = first == nullptr ? shared_.size() : first->text_begin - base_;
  if (done < shared_.size() - done) return;
  shared_.Consume(done);
  base_ += done;
  if (shared_.capacity() > kMaxLinkData) shared_.empty() ? shared_.Release() : shared_.Shrink();
}

}  // namespace skein::node
