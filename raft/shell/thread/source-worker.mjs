/** Starts worker.ts from the sources, where no build is at hand; not part of the build. */

// Tests start many threads, and compile the sources once for all of them (test/compile-thread.ts).
const compiled = process.env.SKEP_TEST_RAFT_THREAD;
if (compiled) {
  await import(compiled);
} else {
  const { register } = await import("tsx/esm/api");
  register();
  await import("./worker.ts");
}
