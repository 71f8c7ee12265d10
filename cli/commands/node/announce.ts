/** Before a command changes a node, this says what will be down, and offers to move the data. */
import type { Api } from "../../../client/api.ts";
import { forecastChange, type NodeChange } from "../../../client/calls/node-forecast.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import {
  directoriesIn,
  isDisruptive,
  movableReplicas,
  outageLines,
} from "../../../client/views/node-forecast.ts";
import type { NodeLoss } from "../../../contract/api/skep-types.ts";
import { namesText } from "../../../lib/counted.ts";
import { failedPrecondition, isSwarmError, messageOf } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { mustChangeNodes } from "../../data/drain.ts";
import { runMove } from "../../data/move.ts";
import { boolFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";

export interface AnnounceFlags {
  readonly yes?: boolean | undefined;
  /** Whether a move may take a service below its `skep.min-available`. */
  readonly force?: boolean | undefined;
  readonly quiet?: boolean;
}

export interface Announcement {
  readonly node: string;
  /** What happens to the node, as in "if node w1 is drained". */
  readonly participle: string;
  readonly forecast: () => Promise<NodeLoss>;
  /** The forecast in words. @default {@link outageLines} */
  readonly linesOf?: (loss: NodeLoss) => readonly string[];
  /** Whether a user on a terminal has to agree. @default if running tasks stay down, or lose their data */
  readonly needsConsent?: (loss: NodeLoss) => boolean;
  /** Whether that user also has to agree if the forecast fails. @default false */
  readonly isIrreversible?: boolean;
  /** The command that moves all data. @default `swarm service move` for each replica */
  readonly moveCommand?: string;
  /** Whether the command can only name `moveCommand`, as on a worker. @default false */
  readonly cannotMove?: boolean;
  /** Further lines below the forecast. */
  readonly notes?: readonly string[];
}

export const yesFlag = (): ReturnType<typeof boolFlag> =>
  boolFlag("y,yes", "Do not ask, even if services will be down");

export function printLines(lines: readonly string[], { err }: Context): void {
  for (const line of lines) err.write(`${printable(line)}\n`);
}

const movableNames = (loss: NodeLoss): readonly string[] =>
  movableReplicas(loss).map(({ service, slot }) => `${service}.${slot}`);

/** The forecast, or undefined if it fails. That must not prevent the change, which may be what repairs the swarm. */
async function tryForecast(
  { node, forecast }: Announcement,
  context: Context,
): Promise<NodeLoss | undefined> {
  try {
    return await forecast();
  } catch (error) {
    if (context.signal.aborted || !isSwarmError(error)) throw error;
    // Print nothing for these errors: the change itself fails with them too, with a better message.
    if (!isSwarmError(error, "denied", "invalid", "no-leader"))
      printLines(
        [`It is not known what will be down on node ${node}: ${messageOf(error)}`],
        context,
      );
    return undefined;
  }
}

/** Prints the forecast, and returns whether there was anything to say. */
function show(
  { node, participle, linesOf = outageLines, notes = [] }: Announcement,
  loss: NodeLoss,
  context: Context,
): boolean {
  const lines = [...linesOf(loss), ...notes];
  if (lines.length === 0) return false;
  const [directory] = directoriesIn(loss);
  const copy = `Skep copies no directories. To move one, stop its service, copy the files, and run: swarm volume choose ${shellWord(directory ?? "")} --node NODE`;
  printLines(
    [
      `If node ${node} is ${participle}:`,
      ...lines.map((line) => `  ${line}`),
      ...(directory ? [copy] : []),
    ],
    context,
  );
  return true;
}

/** Moves the replicas one by one. Those that share data move together, so each move is followed by a new forecast. */
async function moveData(
  api: Api,
  { forecast }: Announcement,
  first: NodeLoss,
  { force, quiet = false }: AnnounceFlags,
  context: Context,
): Promise<NodeLoss> {
  await mustChangeNodes(api);
  let loss = first;
  for (const replica of movableReplicas(first)) {
    if (!movableNames(loss).includes(`${replica.service}.${replica.slot}`)) continue;
    await runMove(api, replica, { force, quiet }, context);
    loss = await forecast();
  }
  return loss;
}

export const mayAsk = ({ yes }: AnnounceFlags, { terminal }: Context): boolean =>
  !yes && terminal.isInputTTY;

const refusalOf = ({ node, participle }: Announcement): Error =>
  failedPrecondition(`node ${node} was not ${participle}`);

async function mustAgree(announcement: Announcement, context: Context): Promise<void> {
  if (!(await confirm("Go on?", "--yes", context))) throw refusalOf(announcement);
}

/** Prints the forecast, and goes on with {@link offerMove}. */
export async function announce(
  api: Api,
  announcement: Announcement,
  flags: AnnounceFlags,
  context: Context,
): Promise<void> {
  const loss = await tryForecast(announcement, context);
  if (!loss) {
    printLines(announcement.notes ?? [], context);
    if (announcement.isIrreversible && mayAsk(flags, context))
      await mustAgree(announcement, context);
  } else if (show(announcement, loss, context))
    await offerMove(api, announcement, loss, flags, context);
}

/**
 * On a terminal, offers to move the data, and throws unless the user wants to go on. A script is never asked, and is told
 * the command that moves the data.
 */
export async function offerMove(
  api: Api,
  announcement: Announcement,
  loss: NodeLoss,
  flags: AnnounceFlags,
  context: Context,
): Promise<void> {
  const { moveCommand, needsConsent = isDisruptive } = announcement;
  const movable = movableNames(loss);
  const asks = mayAsk(flags, context) && needsConsent(loss);
  const offers = asks && movable.length > 0 && !announcement.cannotMove;
  if (!offers && movable.length > 0) {
    const commands = moveCommand
      ? [moveCommand]
      : movable.map((one) => `swarm service move ${shellWord(one)}`);
    printLines(
      commands.map((one) => `To move the data: ${one}`),
      context,
    );
  }
  if (!asks) return;
  if (offers) {
    const question = `Move the data of ${namesText(movable)} to other nodes first? [y]es, [n]o but go on, [C]ancel: `;
    const answer = (await context.ask(printable(question), context.signal)).trim();
    if (/^no?$/i.test(answer)) return;
    if (!/^y(?:es)?$/i.test(answer)) throw refusalOf(announcement);
    const rest = await moveData(api, announcement, loss, flags, context);
    if (!show(announcement, rest, context) || !needsConsent(rest)) return;
  }
  await mustAgree(announcement, context);
}

function participleOf({ availability, role }: NodeChange): string {
  if (availability === "drain") return "drained";
  if (availability === "pause") return "paused";
  if (role) return role === "manager" ? "promoted" : "demoted";
  return "changed";
}

/** {@link announce} for an update of a node. */
export async function announceUpdate(
  api: Api,
  node: string,
  change: NodeChange,
  flags: AnnounceFlags,
  context: Context,
): Promise<void> {
  const { ID } = await readNode(api, node);
  const announcement: Announcement = {
    node,
    participle: participleOf(change),
    forecast: () => forecastChange(api, ID, change),
    ...(change.availability === "drain" && {
      moveCommand: `swarm node drain --with-data ${shellWord(node)}`,
    }),
  };
  await announce(api, announcement, flags, context);
}
