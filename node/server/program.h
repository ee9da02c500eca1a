// The skein-node program: command line, signals, service integration and exit codes. Main thread.
#ifndef SKEIN_NODE_SERVER_PROGRAM_H_
#define SKEIN_NODE_SERVER_PROGRAM_H_

namespace skein::node {

// Runs a node until it is shut down, and returns the exit code:
//   0  clean shutdown
//   1  the node could not continue (a failed fsync under `appendfsync always`, or a failed final fsync)
//   2  the node refused to start (configuration, data directory, ports)
int RunNodeProgram(int argc, char** argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_PROGRAM_H_
