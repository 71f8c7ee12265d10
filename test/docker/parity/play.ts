import { eventually } from "../../fakes/eventually.ts";
import { difference } from "./compare.ts";
import { send, type WireReply } from "./http.ts";
import { normalise, type Learned } from "./normalise.ts";
import type { Step } from "./step.ts";

/** One of the two engines, with the values learned from it. */
export interface Player {
  readonly socketPath: string;
  readonly learned: Learned;
}

function filled(text: string, learned: Learned): string {
  return text
    .replace(/%7B(\w+)%7D/g, (all, name: string) => learned.get(name) ?? all)
    .replace(/\{(\w+)\}/g, (all, name: string) => learned.get(name) ?? all);
}

function parsed(reply: WireReply): unknown {
  try {
    return JSON.parse(reply.text);
  } catch {
    return undefined; // no JSON, no fields
  }
}

function at(body: unknown, path: string): unknown {
  if (path === "") return body;
  return path
    .split(".")
    .reduce<unknown>((value, name) => (value as Record<string, unknown> | null)?.[name], body);
}

function holds(step: Step, body: unknown): boolean {
  if (!step.until) return true;
  try {
    return step.until(body as never);
  } catch {
    return false; // not even the fields are there yet
  }
}

/** Sends the step's request to one engine. */
async function sent({ socketPath, learned }: Player, step: Step): Promise<WireReply> {
  if (step.updates !== undefined) {
    const path = filled(step.updates, learned);
    const object = parsed(await send(socketPath, { method: "GET", path, headers: {} }));
    learned.set("v", String(at(at(object, "ClusterVolume") ?? object, "Version.Index")));
  }
  const body = typeof step.body === "string" ? step.body : JSON.stringify(step.body);
  return send(socketPath, {
    method: step.method,
    path: filled(step.path, learned),
    body: body === undefined ? undefined : filled(body, learned),
    headers: step.headers ?? {},
  });
}

/** Sends the step to one engine, repeatedly until its condition holds and the reply has `fields`, and learns from the reply. */
async function ask(player: Player, step: Step, fields: readonly string[] = []): Promise<WireReply> {
  const { learned } = player;
  let reply = await sent(player, step);
  const isAwaited = (): boolean => {
    const isLate = step.updates !== undefined && reply.text.includes("update out of sequence");
    const hasFields = fields.every((name) => reply.text.includes(`"${name}":`));
    return !isLate && hasFields && holds(step, parsed(reply));
  };
  await eventually("the reply is the awaited one", async () => {
    if (!isAwaited()) reply = await sent(player, step);
    return isAwaited();
  }).catch((cause: unknown) => {
    throw new Error(`${step.method} ${step.path} at ${player.socketPath}: ${reply.text}`, {
      cause,
    });
  });
  for (const [name, path] of Object.entries(step.learn ?? {})) {
    const value = at(parsed(reply), path);
    // Steps that need this value would be pointless without it.
    if (typeof value !== "string" && typeof value !== "number")
      throw new Error(`${step.method} ${step.path} has no ${path}: ${reply.text}`);
    learned.set(name, String(value));
  }
  return reply;
}

/** Sends the steps to both engines; returns the differences, step by step. */
export async function play(
  steps: readonly Step[],
  docker: Player,
  skep: Player,
): Promise<readonly string[]> {
  const differences: string[] = [];
  for (const step of steps) {
    const [theirs, ours] = await Promise.all([ask(docker, step), ask(skep, step, step.adds)]);
    const found = difference(
      step,
      normalise(theirs, docker.learned),
      normalise(ours, skep.learned),
    );
    if (found) {
      const body = step.body === undefined ? "" : ` ${JSON.stringify(step.body).slice(0, 300)}`;
      differences.push(`${step.method} ${decodeURIComponent(step.path)}${body}: ${found}`);
    }
  }
  return differences;
}
