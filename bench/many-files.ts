/** What the backups and the restore of a volume with many files add to each node's memory, and how long they block it. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { every } from "../lib/clock.ts";
import { blocksIn } from "../test/blocks.ts";
import { run } from "./child.ts";
import { mainThreadSeconds } from "./cpu-time.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { treeMb } from "./resident.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";
import { skepDaemons, SWARM } from "./writes/skep-daemon.ts";
import { Swarm, type Daemon } from "./writes/swarm.ts";

const FILES_PER_DIRECTORY = 1_000;
const LOOK_EVERY_MS = 250;
/** The heap that Node.js takes on a machine with 1 GB. The factor keeps the nodes connected on a busy machine. */
const ENV = {
  NODE_OPTIONS: "--max-old-space-size=512",
  SKEP_TIMEOUT_FACTOR: "10",
};
const SERVICE =
  "service create --quiet --name photos --constraint node.role==worker --mount source=photos,target=/mnt --runtime process";
const STEPS = {
  backup: "backup create --quiet photos",
  second: "backup create --quiet photos",
  restore: "backup restore --quiet --yes photos",
};

/** Makes `count` entries, with the root and the directories. */
function fill(root: string, count: number): void {
  for (let at = 0; at < count - 1; at++) {
    const directory = join(root, String(Math.floor(at / FILES_PER_DIRECTORY)));
    if (at % FILES_PER_DIRECTORY === 0) mkdirSync(directory);
    else writeFileSync(join(directory, `photo-${at}.jpg`), "");
  }
}

interface Watch extends Disposable {
  /** The figures since the last call. Memory is compared with its lowest, since a new manager is still verifying the backup of its state. */
  readonly take: (step: string) => readonly CaseResult[];
}

function watch(role: string, daemon: Daemon, { clock }: BenchModules): Watch {
  const pid = daemon.process.pid ?? 0;
  let [leastMb, mostMb, cpuBefore] = [treeMb([pid]), 0, mainThreadSeconds(pid)];
  const stop = every(clock, LOOK_EVERY_MS, () => {
    const nowMb = treeMb([pid]);
    [leastMb, mostMb] = [Math.min(leastMb, nowMb), Math.max(mostMb, nowMb)];
  });
  return {
    take(step) {
      const figures = [
        ["memory", "MB", mostMb - leastMb],
        ["cpu", "s", mainThreadSeconds(pid) - cpuBefore],
      ] as const;
      [mostMb, cpuBefore] = [treeMb([pid]), mainThreadSeconds(pid)];
      return figures.map(([name, unit, value]) =>
        resultOf({ case: `${step}/${name}/${role}`, unit, better: "lower", ours: [value] }),
      );
    },
    [Symbol.dispose]: stop,
  };
}

export async function manyFilesSuite(
  { files }: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { say, signal } = modules;
  const directory = join(modules.directory, "nodes");
  mkdirSync(directory);
  const namespace = `skep-many-files-${process.pid}`;
  await using stack = new AsyncDisposableStack();
  // The file system hides its own file, and goes with it at once.
  const disk = join(directory, "disk");
  await run("mkfs.ext4", ["-q", "-m0", "-N", `${5 * files + 10_000}`, disk, "40G"]);
  await run("mount", ["-o", "loop", disk, directory]);
  stack.defer(() => run("umount", ["--lazy", directory]));
  await run("ip", ["netns", "add", namespace]);
  stack.defer(() => run("ip", ["netns", "delete", namespace]));
  await run("ip", ["-n", namespace, "link", "set", "lo", "up"]);
  const site = { hosts: ["127.0.0.1", "127.0.0.2"], namespaces: [namespace, namespace] };
  const swarm = stack.use(
    await Swarm.form(skepDaemons(directory, site, undefined, ENV), 0, signal),
  );
  const [manager, worker] = [await swarm.add("Manager"), await swarm.add("Worker")];
  const command = (words: string, ...more: readonly string[]): Promise<unknown> =>
    promisify(execFile)(
      SWARM,
      ["-H", `unix://${manager.socketPath}`, ...words.split(" "), ...more],
      { signal },
    );
  await command(SERVICE, "--label=skep.backup.schedule=0 0 29 2 *", "--", "sleep", "infinity");
  stack.defer(async () => {
    await command("service rm photos").catch(() => {});
  });
  say(`writing ${files} files`);
  fill(join(directory, "skep1/runtime/processes/volumes/photos/_data"), files);
  const watches = [
    stack.use(watch("manager", manager, modules)),
    stack.use(watch("worker", worker, modules)),
  ];
  const results: CaseResult[] = [];
  for (const [step, words] of Object.entries(STEPS)) {
    const longest = blocksIn();
    await command(words);
    const figures = [
      ...watches.flatMap(({ take }) => take(step)),
      resultOf({ case: `${step}/block`, unit: "ms", better: "lower", ours: [longest() ?? 0] }),
    ];
    say(figures.map((one) => `${one.case} ${one.ours} ${one.unit}`).join(", "));
    results.push(...figures);
  }
  return results;
}
