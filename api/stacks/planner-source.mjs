/** Starts planner-entry.ts from the sources, where no build is at hand; not part of the build. */

// Tests compile the sources once for all threads (test/compile-thread.ts).
const compiled = process.env.SKEP_TEST_PLANNER_THREAD;
if (compiled) {
  await import(compiled);
} else {
  const { register } = await import("tsx/esm/api");
  register();
  await import("./planner-entry.ts");
}
