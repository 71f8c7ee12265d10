/** The findings about files that a replica has left in a volume which only its image declares. */
import { userName } from "../../contract/views/inventory.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { COMPARE_COPIES } from "./check.ts";
import type { Facts } from "./facts.ts";

function nodeOf({ Node, NodeID }: NodeVolume): string {
  return Node || NodeID;
}

function command(words: string, copy: NodeVolume): string {
  return `swarm ${words} ${shellWord(copy.Name)} --node ${shellWord(nodeOf(copy))}`;
}

/** `now` is the copy that the replica uses instead of `old`; undefined if it mounts no such volume any more. */
export function leftImageVolume(
  old: NodeVolume,
  user: NodeVolume["Users"][number],
  now: NodeVolume | undefined,
  { nodes = [] }: Facts,
): Pick<KnownFinding, "Code" | "Cause" | "Evidence" | "Next"> {
  const host = nodes.find(({ ID }) => ID === old.NodeID);
  const there = nodeOf(old);
  const prepare = [
    ...(host?.Status.State === "ready" ? [] : [`start node ${there}`]),
    ...(now && host && host.Spec.Availability !== "active"
      ? [`swarm node activate ${shellWord(there)}`]
      : []),
  ];
  const after = (last: string): string => [...prepare, last].join(", then ");
  const Code = "volumes-left-behind";
  const Cause = `${userName(user)} left volume ${old.Name} behind, which its image declares`;
  if (!now)
    return {
      Code,
      Cause,
      Evidence:
        `it no longer mounts that volume, whose files are on node ${there}. Unless you have copied them to another volume already, back them up, then run swarm backup volume restore --stop --overwrite VOLUME files.tar. ` +
        `To delete them: ${command("volume rm --force", old)}`,
      Next: host ? after(`${command("backup volume save", old)} files.tar`) : COMPARE_COPIES,
    };
  const accept = command("volume choose", now);
  const lacks = `it uses the copy on node ${nodeOf(now)}, which may be older, and lacks what it wrote on node ${there}`;
  const rest = host
    ? `Going back to node ${there} gives up what it has written since, so save that first: ${command("backup volume save", now)} files.tar. ` +
      `To go back: ${after(command("volume choose", old))}`
    : `Node ${there} was removed`;
  const Evidence = `${lacks}. To go on without that: ${accept}. ${rest}`;
  return { Code, Cause, Evidence, Next: COMPARE_COPIES };
}
