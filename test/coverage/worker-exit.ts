// Loaded before all tests. Mocha sends SIGTERM to a parallel worker that takes over a second to exit, and writing
// coverage takes longer. With a handler, the worker finishes the file.
if (process.env["NODE_V8_COVERAGE"] && process.env["MOCHA_WORKER_ID"])
  process.on("SIGTERM", () => process.exit(1));
