import type { Api } from "../../client/api.ts";
import type { Replica } from "../../client/calls/inventory.ts";
import type { LeftData, WorkProgress } from "../../contract/api/data-types.ts";
import { leftDataText } from "../../contract/left-data.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { dataWorkOf } from "./data-work.ts";
import { operate } from "../../client/calls/operation.ts";

export interface MoveOptions {
  /** @default the suitable node with the fewest tasks */
  readonly to?: string | undefined;
  readonly overwrite?: boolean | undefined;
  /** Whether to go on although some data cannot be copied. */
  readonly leaveData?: boolean | undefined;
  readonly force?: boolean | undefined;
  readonly quiet?: boolean;
}

export function leftLines(left: readonly LeftData[]): string {
  return left.map((one) => `  ${printable(leftDataText(one))}\n`).join("");
}

/** Where the replicas will run if a move ends after `steps`; empty if it has not begun. */
export function interruptionText(steps: readonly WorkProgress[]): string {
  const find = (step: string): WorkProgress | undefined => steps.find(({ Step }) => Step === step);
  const names = steps.flatMap(({ Step, Subject }) => (Step === "move" ? [Subject] : [])).join(", ");
  const source = find("move")?.Node;
  const target = find("switch")?.Node;
  if (source === undefined) return "";
  if (find("switched")) return `The data has been moved: ${names} will run on ${target}.`;
  if (target === undefined)
    return `The move is cancelled: ${names} will run on ${source}, where the data is unchanged.`;
  return `The move was in its last step: ${names} will run on ${source} or ${target}, with all data. To see which: swarm volume ls`;
}

/** Moves a replica and shows the steps. After Ctrl-C it says where the replica will run. */
export async function runMove(
  api: Api,
  replica: Replica,
  options: MoveOptions,
  context: Context,
): Promise<void> {
  using work = dataWorkOf(api, context, options);
  const steps: WorkProgress[] = [];
  const onProgress = (progress: WorkProgress): void => {
    if (progress.Done === 0) steps.push(progress);
    work.onProgress(progress);
  };
  try {
    const { to: Node, overwrite: Overwrite, leaveData: LeaveData, force: Force } = options;
    const body = { Slot: replica.slot, Node, Overwrite, LeaveData, Force };
    const input = { id: replica.service, body };
    await operate({ ...work, onProgress }, "POST /skep/v1/services/:id/move", input);
  } catch (error) {
    const text = interruptionText(steps);
    if (context.signal.aborted && text !== "") work.onWarning(text);
    throw error;
  }
}
