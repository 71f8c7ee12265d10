import { posix } from "node:path";
import { isGpuKind } from "../../contract/api/host-access.ts";
import { invalid } from "../../lib/errors.ts";
import type { GenericResource } from "../../proto/generated.ts";

export interface DeviceNode {
  readonly host: string;
  /** Path inside the task. */
  readonly target: string;
  /** Some of `rwm`: read, write, make nodes. */
  readonly permissions: string;
}

export interface TaskDevices {
  readonly nodes: readonly DeviceNode[];
  /** Full names, `vendor.com/class=name`, of the Container Device Interface. */
  readonly cdi: readonly string[];
  /** Ids for NVIDIA's own runtime, `GPU-…`. */
  readonly gpus: readonly string[];
}

/** CDI specification §"Kind": a vendor that looks like a domain, and a class. */
const CDI_KIND = /^[a-z0-9.-]+\.[a-z0-9.-]+\/[\w-]+$/i;
const GPU_ID = /^(GPU|MIG)-[\w-]+$/;

function nodeOf(text: string): DeviceNode {
  const [host = "", target = host, permissions = "rwm"] = text.split(":");
  const good = [host, target].every(
    (path) => path.startsWith("/dev/") && posix.normalize(path) === path,
  );
  if (good && /^[rwm]{1,3}$/.test(permissions)) return { host, target, permissions };
  throw invalid(
    `invalid device "${text}": use /dev/x, /dev/x:/dev/y, /dev/x:/dev/y:rwm or vendor.com/class=name`,
  );
}

function isCdiName(text: string): boolean {
  const at = text.indexOf("=");
  return at > 0 && CDI_KIND.test(text.slice(0, at));
}

/**
 * The devices of a task: those that its spec asks for, and those assigned to it as named generic resources. Each is
 * a path below /dev, a value of a CDI kind or the id of a GPU. Throws `invalid` for anything else.
 */
export function taskDevices(
  asked: readonly string[],
  assigned: readonly GenericResource[],
): TaskDevices {
  const nodes: DeviceNode[] = [];
  const cdi: string[] = [];
  const gpus: string[] = [];
  for (const text of asked) {
    if (isCdiName(text)) cdi.push(text);
    else nodes.push(nodeOf(text));
  }
  for (const resource of assigned) {
    if (resource.resource !== "named") continue;
    const { kind, value } = resource.named;
    if (value.startsWith("/dev/")) nodes.push(nodeOf(value));
    else if (CDI_KIND.test(kind)) cdi.push(`${kind}=${value}`);
    else if (isGpuKind(kind) && GPU_ID.test(value)) gpus.push(value);
  }
  return { nodes, cdi, gpus };
}
