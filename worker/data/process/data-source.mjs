/** Starts data-entry.ts from the sources, where no build is at hand; not part of the build. */

// Tests start many processes, and compile the sources once for all of them (test/compile-thread.ts).
await import(process.env.SKEP_TEST_DATA_PROCESS || "./data-entry.ts");
