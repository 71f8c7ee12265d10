/** Words for objects whose names a program has chosen. */
import { nodeName, serviceName, type Swarm } from "../../contract/views/swarm.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Change } from "../../contract/api/skep-types.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";

/** The name of the service whose task mounts an anonymous volume, if the page has that task. */
export function mounterOf({ Mount }: NodeVolume, { tasks, services }: Swarm): string | undefined {
  const id = Mount && tasks.find(({ ID }) => ID === Mount.TaskID)?.ServiceID;
  const service = services.find(({ ID }) => ID === id);
  return service && serviceName(service);
}

/** A volume's name. An anonymous one is called after the path at which it is mounted. */
export function volumeTitle(volume: NodeVolume, swarm: Swarm): string {
  const { Name, Mount } = volume;
  if (!isAnonymousName(Name)) return Name;
  const service = mounterOf(volume, swarm);
  return Mount ? `${Mount.Target}${service ? ` of ${service}` : ""} (unnamed)` : "(unnamed)";
}

/** The record of changes is never rewritten, so it still names the configs that held a stack's files and its rollback point. */
const STACK_CONFIG = /^(.+)\.(compose|previous)\.\d+$/;

/** A line of the history. */
export function changeTitle({ Action, Kind, ID, Name }: Change, { nodes }: Swarm): string {
  if (Action === "missing") return "Earlier changes are missing here.";
  const [, stack, part] = (Kind === "config" && STACK_CONFIG.exec(Name)) || [];
  if (stack !== undefined)
    return `${Action} the ${part === "compose" ? "kept files" : "rollback point"} of stack ${stack}`;
  const node = Kind === "node" && nodes.find((one) => one.ID === ID);
  // A swarm has only one of these.
  if (["cluster", "proxy", "offsite", "identity-provider"].includes(Kind))
    return `${Action} ${Kind}`;
  return `${Action} ${Kind} ${Name || (node ? nodeName(node) : ID)}`;
}
