// The notifications of SlotOwnership and Roles. Each is handled before the call returns.
#ifndef SKEIN_BUS_OWNERSHIP_OWNERSHIP_EVENTS_H_
#define SKEIN_BUS_OWNERSHIP_OWNERSHIP_EVENTS_H_

namespace skein::bus {

class OwnershipEvents {
 public:
  // The slot map has been rebuilt.
  virtual void OnOwnersChanged() = 0;
  // This node has become a replica, or has changed its primary.
  virtual void OnFollow() = 0;

 protected:
  ~OwnershipEvents() = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_OWNERSHIP_EVENTS_H_
