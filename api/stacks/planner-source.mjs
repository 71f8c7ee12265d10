/** Starts planner-entry.ts from the sources, where no build is at hand; not part of the build. */

// Tests start many threads, and compile the sources once for all of them (test/compile-thread.ts).
await import(process.env.SKEP_TEST_PLANNER_THREAD || "./planner-entry.ts");
