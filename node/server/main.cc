#include "node/server/program.h"

int main(int argc, char** argv) { return skein::node::RunNodeProgram(argc, argv); }
