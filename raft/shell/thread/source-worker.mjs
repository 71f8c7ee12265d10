/** Starts worker.ts from the sources, where no build is at hand; not part of the build. */

// Tests start many threads, and compile the sources once for all of them (test/compile-thread.ts).
await import(process.env.SKEP_TEST_RAFT_THREAD || "./worker.ts");
