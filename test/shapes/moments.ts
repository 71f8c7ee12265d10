/** Interrupts one operation on backups at a chosen moment, and checks how it ends. */
import assert from "node:assert/strict";
import { isIncomingName, isReplacedName } from "../../contract/local-volume.ts";
import { DataOperationPhase as Phase } from "../../proto/generated.ts";
import { Tally } from "./tally.ts";
import type { BACKUP_OPERATIONS } from "./backups.ts";
import { play } from "./explore.ts";
import type { History } from "./history.ts";
import { FAULTS, type Choices } from "./operations.ts";

/** The volumes of the service that is restored. */
const RESTORED = ["data-1", "data-2", "wal-1", "wal-2"];

/**
 * A new leader finishes a restore that has pinned its replicas. It gives up an earlier one, which must have changed nothing
 * (docs/decisions/0034-operations-on-data.md).
 */
function checkRestore({ cluster, hadToFinishRestore }: History, moment: number): void {
  const operations = [...cluster.view.dataOperation.all()];
  const unsuccessful = operations.filter(({ phase }) => phase !== Phase.SUCCEEDED);
  const volumes = cluster.nodes.flatMap(({ disk }) => [...disk.volumes.keys()]);
  const replaced = new Set(volumes.filter(isReplacedName).map((name) => name.split(".")[0]!));
  // The first moment is the write of the operation itself, which a leader that is killed may lose.
  const isLost = moment === 0 && !operations.some(({ restore }) => restore);
  const givenUp = {
    kind: "restore",
    phase: Phase.FAILED,
    error:
      "it was interrupted, and no replica waits for it. If you still want it, run the command again",
  };
  assert.deepEqual(
    {
      moment,
      unsuccessful: unsuccessful.map(({ kind, phase, error }) => ({ kind, phase, error })),
      replaced: [...replaced].toSorted(),
      incoming: volumes.filter(isIncomingName),
    },
    {
      moment,
      unsuccessful: hadToFinishRestore || isLost ? [] : [givenUp],
      replaced: hadToFinishRestore ? RESTORED : [],
      incoming: [],
    },
  );
}

/** Returns false if the operation has ended before that moment. */
export async function interruptAt(
  operation: keyof typeof BACKUP_OPERATIONS,
  interruption: NonNullable<Choices["interruption"]>,
): Promise<boolean> {
  const { name, moment } = interruption;
  const tally = new Tally();
  // The fault outlasts the grace period of a node, and the pause the delay before a second attempt.
  const step = { name: operation, pick: 0, lastsMs: 40_000, pauseMs: 60_000, interruption };
  const setup = { shape: "services with backups", policy: "start-empty", seed: 1 } as const;
  const history = await play(setup, [step], tally);
  if (tally.rarerThan([["interruption", 1]]).length > 0) return false;
  // A full disk may fail a command, but a new leader has to bring it to its end.
  if (!(name in FAULTS)) return true;
  if (operation === "backup restore") checkRestore(history, moment);
  else assert.doesNotMatch(String(tally), /operation (?:failed|waiting)/, `moment ${moment}`);
  return true;
}
