/** The real `swarm` command, connected to the simulated leader. */
import type { Api } from "../../../client/api.ts";
import type { Clock } from "../../../lib/clock.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { runSwarm, type World } from "../../cli/harness.ts";
import type { SimClient } from "./client.ts";
import type { SimCluster } from "./cluster.ts";

/** Runs `swarm ARGS`, and adds its output to the client's lines. @throws SwarmError unless it exits with 0 */
export async function swarmCommand(
  cluster: SimCluster,
  client: SimClient,
  args: readonly string[],
  user: Pick<World, "answer" | "terminal" | "files"> = {},
): Promise<void> {
  const { api, clock, signal } = client;
  // The command loads its modules in real time. So virtual time passes only while it waits for a request, a socket or a timer.
  const waits = new Set<object>();
  const wait = (): (() => void) => {
    const one = {};
    waits.add(one);
    return () => void waits.delete(one);
  };
  const counted: Api = {
    ...api,
    request: <T>(call: Parameters<Api["request"]>[0]) => api.request<T>(call).finally(wait()),
    upgrade: async (call) => (await api.upgrade(call).finally(wait())).once("close", wait()),
  };
  const after: Clock["after"] = (ms, fire) => {
    const end = wait();
    const cancel = clock.after(ms, () => (end(), fire()));
    return () => (end(), cancel());
  };
  const turn = (): Promise<void> => clock.turn().finally(wait());
  const world = { clock: { ...clock, after, turn }, signal, connect: async () => counted };
  const run = runSwarm(args, undefined, {
    ...world,
    ...user,
    env: { SWARM_HOST: api.endpoint.url },
  });
  const release = cluster.holdTime(() => waits.size === 0 && !signal.aborted);
  const { status, error, out, err } = await run.finally(release);
  client.lines.push(...`${out}${err}`.split("\n").filter(Boolean));
  if (status === 0) return;
  // Wrong flags and errors of the program itself must not pass for a refusal.
  if (error !== undefined && !isSwarmError(error)) throw error;
  throw new SwarmError("aborted", `status ${status}`);
}
