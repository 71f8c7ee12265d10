import { send, type Api } from "../../client/api.ts";
import { nodeName } from "../../contract/views/swarm.ts";

/** Reads the key that managers of an autolocked swarm need to start; empty when autolock is off. */
export async function readUnlockKey(api: Api): Promise<string> {
  const { UnlockKey } = await send(api, "GET /swarm/unlockkey");
  return UnlockKey;
}

/**
 * A paragraph about `old`, a key that was just replaced: unreachable managers need it for their next start. Empty when
 * all managers are reachable.
 */
export async function oldKeyAdvice(api: Api, old: string): Promise<string> {
  if (old === "") return "";
  const nodes = await send(api, "GET /nodes");
  const away = nodes.filter(
    ({ ManagerStatus: status }) => status && status.Reachability !== "reachable",
  );
  if (away.length === 0) return "";
  return (
    `These managers are away: ${away.map(nodeName).join(", ")}. To unlock them, use the key that was valid when they\n` +
    `last ran; they then receive the new one by themselves. Keep the previous key:\n\n    ${old}\n`
  );
}

export function unlockAdvice(key: string): string {
  return (
    "To unlock a swarm manager after it restarts, run the `swarm unlock`\n" +
    `command and provide the following key:\n\n    ${key}\n\n` +
    "Remember to store this key in a password manager, since without it you\n" +
    "will not be able to restart the manager.\n"
  );
}
