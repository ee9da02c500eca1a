// An object that several values share until one of them changes it. Null stands for an absent one.
//
// T is cheap to copy, and has the methods `bytes`, `DropSome` and `Relocate` of a SharedMap. Thread: one
// thread changes a box; a share may be read and dropped on any other.
#ifndef SKEIN_STORAGE_VALUES_SHARED_BOX_H_
#define SKEIN_STORAGE_VALUES_SHARED_BOX_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <utility>

#include "storage/base/memory.h"
#include "storage/base/relocator.h"

namespace skein::storage {

template <typename T>
class SharedBox {
 public:
  const T& value() const { return value_; }
  static size_t BytesOf(const SharedBox* box) {
    return box == nullptr ? 0 : AllocationSize(sizeof(SharedBox)) + box->value_.bytes();
  }

  // Makes *box the only share in an object of the same content, or in a new one, and returns that object.
  static T& Own(SharedBox** box) {
    if (*box == nullptr || !(*box)->unique()) [[unlikely]] {
      void* const memory = Allocate(sizeof(SharedBox));
      Drop(std::exchange(*box, *box == nullptr ? new (memory) SharedBox : new (memory) SharedBox((*box)->value_)));
    }
    return (*box)->value_;
  }
  static void Share(SharedBox* box) {
    if (box != nullptr) box->owners_.fetch_add(1, std::memory_order_relaxed);
  }
  static void Drop(SharedBox* box) {
    if (box == nullptr || box->owners_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    box->~SharedBox();
    std::free(box);
  }
  // The same in steps of about `nodes` nodes. The last step sets *box to null; until then it cannot be read.
  static void DropSome(SharedBox** box, size_t nodes) {
    if ((*box)->unique() && (*box)->value_.DropSome(&nodes)) return;
    Drop(*box);
    *box = nullptr;
  }
  // As SharedMap::Relocate. A shared box stays where it is.
  static bool Relocate(SharedBox** box, Relocator* relocator) {
    if (*box == nullptr || !(*box)->unique()) return true;
    if (!(*box)->value_.Relocate(relocator)) return false;
    *box = relocator->Relocate(*box);
    return true;
  }

 private:
  SharedBox() = default;
  explicit SharedBox(const T& value) : value_(value) {}
  bool unique() const { return owners_.load(std::memory_order_acquire) == 1; }

  std::atomic<uint32_t> owners_{1};
  T value_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_BOX_H_
