import { existsSync } from "node:fs";
import { Command } from "commander";
import type { Clock } from "../lib/clock.ts";
import { invalid, SwarmError } from "../lib/errors.ts";
import { readInput } from "../lib/read-input.ts";
import { textOf } from "../lib/text-file.ts";
import { undoAdvice } from "../contract/advice.ts";
import { parseUnlockKey } from "../contract/unlock-key.ts";
import type { RaftReport } from "../raft/shell/offline/inspect.ts";

interface ToolOptions {
  readonly stateDir: string;
  readonly unlockKeyFile?: string;
}

/** Reads the unlock key from a file, or from standard input with `-`. It is never an argument, which others can see. */
async function readKey({ unlockKeyFile }: ToolOptions): Promise<Uint8Array | null> {
  if (unlockKeyFile === undefined) return null;
  const bytes = await readInput(unlockKeyFile);
  const text = textOf(bytes, unlockKeyFile);
  const key = parseUnlockKey(text.trim());
  if (!key) throw invalid(`${unlockKeyFile} contains no unlock key (SWMKEY-1-…)`);
  return key;
}

function describe(report: RaftReport): string {
  const { snapshot, damage } = report;
  const lines = [
    `member    ${report.id} of cluster ${report.clusterId}, node ${report.nodeId}`,
    `starts    ${report.boot}`,
    `term      ${report.term}, voted for ${report.vote || "nobody"}`,
    `log       ${report.firstIndex} to ${report.lastIndex}, committed up to ${report.commit}`,
    snapshot
      ? `snapshot  at ${snapshot.index} (term ${snapshot.term}), ${snapshot.bytes} bytes`
      : "snapshot  none",
    ...(snapshot?.members ?? []).map((member) => `          ${member}`),
    `state     ${damage ? `damaged: ${damage}` : "whole"}`,
  ];
  return `${lines.join("\n")}\n`;
}

/** `swarmd raft …`: inspects and repairs the Raft state of a stopped swarmd. */
export function raftCommand(defaultStateDir: string, clock: Pick<Clock, "now">): Command {
  const raft = new Command("raft").description(
    "Inspects and repairs the state of a stopped manager.",
  );
  const tool = (name: string, description: string): Command =>
    raft
      .command(name)
      .description(description)
      .option("--state-dir <dir>", "state directory of the swarmd", defaultStateDir)
      .option(
        "--unlock-key-file <file>",
        "file with the unlock key of a locked manager, - for stdin",
      );
  /** Runs `work` on the Raft state while the state directory is locked. */
  const onState = async (
    { stateDir }: ToolOptions,
    work: (directory: string) => Promise<void>,
  ): Promise<void> => {
    if (!existsSync(stateDir))
      throw new SwarmError("not-found", `there is no ${stateDir}: name a state directory`);
    const { StateDir } = await import("./state-dir.ts");
    const state = await StateDir.open(stateDir);
    try {
      await work(state.join("raft"));
    } finally {
      await state.close();
    }
  };

  tool("verify", "Checks every record and prints a summary.").action((options) =>
    onState(options, async (directory) => {
      const { inspectRaft } = await import("./raft-state.ts");
      const report = await inspectRaft(directory, await readKey(options));
      process.stdout.write(describe(report));
      if (report.damage) process.exitCode = 1;
    }),
  );
  tool("dump", "Prints every log entry, one per line.").action((options) =>
    onState(options, async (directory) => {
      const { inspectRaft } = await import("./raft-state.ts");
      const report = await inspectRaft(directory, await readKey(options), (line) => {
        const { index, term, type, bytes, change } = line;
        process.stdout.write(
          `${term}/${index} ${type} ${bytes} bytes${change ? ` ${change}` : ""}\n`,
        );
      });
      process.stderr.write(describe(report));
      if (report.damage) process.exitCode = 1;
    }),
  );
  tool(
    "force-new-cluster",
    "Makes this manager the only one, after a quorum is lost for good. Keeps the previous state.",
  ).action((options) =>
    onState(options, async (directory) => {
      const { forceNewCluster } = await import("./raft-state.ts");
      const forced = await forceNewCluster(directory, await readKey(options), clock);
      const { removed, lastIndex, damage, replaced } = forced;
      process.stdout.write(
        (damage === null ? "" : `The log was damaged: ${damage}.\n`) +
          `Kept the log up to ${lastIndex} and removed ${removed.length} other members.\n` +
          "Start swarmd again. Other managers join it once they run and can reach it; they set their old state aside.\n\n" +
          undoAdvice(replaced),
      );
    }),
  );
  tool("undo", "Restores the state that the last repair replaced.").action((options) =>
    onState(options, async (directory) => {
      const { undoReplacement } = await import("./raft-state.ts");
      const { restored, replaced } = await undoReplacement(directory, clock);
      process.stdout.write(
        `Restored the state from ${restored}; the one it replaces is in ${replaced}.\nStart swarmd again.\n`,
      );
    }),
  );
  return raft;
}

/** `swarmd verify-backup`: `swarm backup state save` runs it in a separate process; see programs/prove-backup.ts. */
export function verifyBackupCommand(clock: Clock): Command {
  return new Command("verify-backup")
    .description("Restores a backup from standard input in memory and prints a summary as JSON.")
    .action(async () => {
      const { decodeBackup, summaryOf } = await import("../manager/state-backup/backup-file.ts");
      const backup = await decodeBackup(process.stdin, clock);
      process.stdout.write(`${JSON.stringify(summaryOf(backup))}\n`);
    });
}
