// The RESP text of a client's unanswered parts, which the entry keeps in order to send a part again. Small texts share
// a buffer. A large one has its own, so that it can be taken from the client and lent to the owner without a copy.
//
// If the system has no memory for a text, the client is dropped and the text is empty. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_REQUEST_TEXTS_H_
#define SKEIN_NODE_FORWARD_REQUEST_TEXTS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/forward/request_part.h"
#include "node/net/client_session.h"

namespace skein::node {

class RequestTexts {
 public:
  // A text of this size or more has its own buffer.
  static constexpr size_t kLarge = size_t{1} << 20;

  explicit RequestTexts(ClientSession* session) : s_(*session) {}

  // ---- Each of these gives the newest part its text.
  void Copy(std::string_view text, RequestPart* part);
  void Encode(Args words, RequestPart* part);
  void Adopt(Buffer text, RequestPart* part);

  // Replaces the text of a part, which need not be the newest part.
  void Replace(std::string_view text, RequestPart* part);

  std::string_view Of(const RequestPart& part) const {
    return part.own_text != nullptr ? part.own_text->view()
                                    : shared_.view().substr(part.text_begin - base_, part.text_size);
  }
  // The bytes that are held or lent.
  size_t size() const { return shared_.size() + own_bytes_; }
  // The bytes of the part and of all later ones.
  size_t SizeFrom(const RequestPart& part) const { return base_ + size() - part.text_begin; }

  // Call when the part will not be sent again.
  void Release(RequestPart* part) {
    if (part->own_text == nullptr) return;
    own_bytes_ -= std::exchange(part->text_size, 0);
    part->own_text.reset();
  }
  // Releases the texts of the parts before `first`, or of all parts if `first` is null.
  void ReleaseBefore(const RequestPart* first);
  // Frees the capacity that is kept for the next request. There must be no parts.
  void ReleaseSpare() { shared_.Release(); }

 private:
  // Makes the bytes from `begin` to the end of the shared buffer the text of the part.
  void Share(size_t begin, RequestPart* part) const;

  ClientSession& s_;
  Buffer shared_;
  uint64_t base_ = 0;  // the offset of the first byte of `shared_` among all bytes that the buffer has ever held
  size_t own_bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_REQUEST_TEXTS_H_
