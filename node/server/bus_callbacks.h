// Routes the callbacks of the cluster bus to the parts of the node. They run on the bus thread, and must not block.
#ifndef SKEIN_NODE_SERVER_BUS_CALLBACKS_H_
#define SKEIN_NODE_SERVER_BUS_CALLBACKS_H_

#include "bus/runtime/bus.h"

namespace skein::node {

class BusHandle;
class CatalogService;
class DataHost;
class LoopGroup;
class MigrationControl;
class ReplicationService;
class Startup;
class StatusReporter;
struct SharedParts;

// All must outlive the bus.
struct BusReceivers {
  BusHandle* bus;
  const Startup* startup;
  SharedParts* shared;
  LoopGroup* loops;
  DataHost* data;
  ReplicationService* replication;
  MigrationControl* migrations;
  CatalogService* catalog;
  const StatusReporter* status;
};

bus::BusCallbacks MakeBusCallbacks(const BusReceivers& node);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_BUS_CALLBACKS_H_
