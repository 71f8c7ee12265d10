import { humanDuration } from "../../lib/ago.ts";
import type { WorkProgress } from "../api/data-types.ts";
import { formatBytes, NS_PER_MS } from "../../lib/units.ts";

function ageText(ms: number): string {
  if (ms < 0) return "That is dated in the future, so the age of the data is not known.";
  return `The data is ${humanDuration(ms).toLowerCase()} old.`;
}

const TEXTS: Readonly<Record<string, (progress: WorkProgress) => string>> = {
  image: ({ Subject, Node }) => `Sending ${Subject} to ${Node}`,
  build: ({ Subject, Node }) => `Building ${Subject} on ${Node}`,
  "image-done": ({ Subject, Node, Done }) => `${Node} has ${Subject} (${formatBytes(Done)} sent)`,
  direct: ({ Subject, Node }) => `The data of ${Subject} goes directly to ${Node}.`,
  relayed: ({ Subject, Node, Message }) =>
    `The data of ${Subject} goes to ${Node} through the leader: ${Message}.`,
  copy: ({ Subject, Node }) => `Copying volume ${Subject} to ${Node}`,
  "copy-changes": ({ Subject }) => `Copying what has changed in ${Subject}`,
  verify: ({ Subject }) => `Comparing the checksums of ${Subject}`,
  repair: ({ Subject }) => `Copying the files of ${Subject} that differ`,
  stop: ({ Subject, Node }) => `Stopping ${Subject} on ${Node}`,
  start: ({ Subject, Node }) => `Starting ${Subject} on ${Node}`,
  pause: ({ Subject, Node }) => `Pausing ${Subject} on ${Node}`,
  resume: ({ Subject, Node }) => `Resuming ${Subject} on ${Node}`,
  wait: ({ Subject, Node }) => `Waiting until ${Subject} has ended on ${Node}`,
  move: ({ Subject, Node }) => `Moving ${Subject} from ${Node}`,
  "moved-stopped": ({ Subject, Node }) =>
    `${Subject} has its data on ${Node}, and will start there.`,
  moved: ({ Subject, Node }) => `${Subject} runs on ${Node}.`,
  kept: ({ Subject, Node }) =>
    `The old data stays on ${Node}. To remove it: swarm volume rm --node ${Node} ${Subject}`,
  "stop-replica": ({ Subject }) => `Stopping ${Subject}`,
  chosen: ({ Subject, Node }) => `The copy of volume ${Subject} on ${Node} is the current one.`,
  "chosen-directory": ({ Subject, Node }) => `${Subject} on ${Node} has the current data.`,
  superseded: ({ Subject, Node }) =>
    `The copy of volume ${Subject} on ${Node} is superseded. It was not deleted.`,
  command: ({ Subject }) => `Running the command in ${Subject}`,
  "wait-drill": ({ Subject }) => `Waiting for the drill of ${Subject} that is under way`,
  checked: ({ Subject }) => `Set ${Subject} has passed the check.`,
  backup: ({ Subject, Node }) => `Reading volume ${Subject} on ${Node}`,
  "check-files": ({ Subject, Node }) => `Checking the files of volume ${Subject} on ${Node}`,
  restore: ({ Subject, Node }) => `Writing volume ${Subject} on ${Node}`,
  restored: ({ Subject, Node }) => `Volume ${Subject} on ${Node} is restored.`,
  "put-back": ({ Subject, Node }) => `Volume ${Subject} on ${Node} has its previous data again.`,
  created: ({ Subject, Node }) => `Created volume ${Subject} on ${Node}.`,
  "read-set": ({ Subject, Node }) => `Reading backup ${Subject} on ${Node}`,
  "files-restored": ({ Message }) => Message,
  "offsite-created": ({ Subject }) => `Created the repository ${Subject}.`,
  "offsite-wait": () => "Waiting for the copy that is under way",
  "offsite-state": () => "Copying the swarm's state",
  "offsite-image": ({ Subject }) => `Copying the image ${Subject}`,
  "image-restored": ({ Subject, Node }) => `The image ${Subject} is back on ${Node}.`,
  "offsite-check": ({ Subject }) =>
    `Checking the repository${Subject ? `, and reading ${Subject}` : ""}`,
  "offsite-repair": () => "Repairing the repository, and reading each snapshot",
  "offsite-drill": ({ Subject }) => `Reading set ${Subject} from the off-site repository`,
  replaced: ({ Subject, Node }) => `The replaced data is kept as volume ${Subject} on ${Node}.`,
  recovered: ({ Subject, Node, Backup, Age = 0 }) =>
    `Volume ${Subject} is recovered on ${Node} from backup ${Backup}. ${ageText(Age / NS_PER_MS)}`,
};

/** A step of an operation on images or volumes in words; empty for one that is not shown. */
export function stepText(progress: WorkProgress): string {
  return TEXTS[progress.Step]?.(progress) ?? "";
}

/** What follows those words: the bytes that have been sent, if any. */
export function sentText({ Step, Done, Total }: WorkProgress): string {
  if (Done === 0 || Step === "image-done") return "";
  return `: ${formatBytes(Done)}${Total > Done ? ` of about ${formatBytes(Total)}` : ""}`;
}
