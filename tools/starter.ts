/** The small files that start the built programs (docs/decisions/0008-bundles.md). */

/** The oldest supported release of each Node.js line; `engines` in package.json says the same. */
const NODE_OLDEST = ["20.15", "22.2"];
const NODE_NEEDED = "Node.js 20.15 or a later 20, or 22.2 or later";

/** A program that users start. */
export interface Command {
  readonly name: string;
  /** Flags of Node.js. */
  readonly flags: readonly string[];
}

/**
 * The first lines of an executable file. `env` passes flags only with `-S`, which BusyBox (Alpine Linux) lacks, so a
 * shell passes them: the second line is a command to the shell, and a string and a comment to Node.js.
 */
function interpreterLines(flags: readonly string[]): string {
  if (flags.length === 0) return "#!/usr/bin/env node";
  return `#!/bin/sh\n":" //; exec node ${flags.join(" ")} "$0" "$@"`;
}

/**
 * The text of an executable file that runs `module`. It first checks the version of Node.js, because an older one would report
 * syntax errors in `module`. Node.js 10 can parse it.
 */
export function commandStarter(module: string, { name, flags }: Command): string {
  return `${interpreterLines(flags)}
const found = process.versions.node.split(".").map(Number);
const isNewEnough = ${JSON.stringify(NODE_OLDEST)}.some((oldest, at, all) => {
  const least = oldest.split(".").map(Number);
  const isLater = at === all.length - 1 && found[0] > least[0];
  return isLater || (found[0] === least[0] && found[1] >= least[1]);
});
if (!isNewEnough) {
  console.error("${name} needs ${NODE_NEEDED}, and " + process.execPath + " is v" +
    process.versions.node + ": see https://nodejs.org");
  process.exit(1);
}
require(${JSON.stringify(module)});
`;
}
