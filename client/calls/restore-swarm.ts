import { text } from "node:stream/consumers";
import type { SwarmRestoreRequest } from "../../contract/api/request-types.ts";
import { invalid, unavailable } from "../../lib/errors.ts";
import type { BackupSummary } from "../../contract/backup-summary.ts";
import { write } from "../../lib/stream-write.ts";
import { callTo, type Api } from "../api.ts";

/** Makes a node that is in no swarm the only manager of the swarm in `backup`, which is unencrypted. */
export async function restoreSwarm(
  api: Api,
  body: SwarmRestoreRequest,
  backup: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<BackupSummary> {
  const socket = await api.upgrade(callTo("POST /skep/v1/restore", { body }));
  try {
    const answer = text(socket);
    answer.catch(() => {}); // it is awaited once all is sent
    for await (const chunk of backup) await write(socket, chunk, signal);
    socket.end();
    const line = await answer;
    if (line === "") throw unavailable("swarmd closed the connection: see its log");
    const said = JSON.parse(line) as BackupSummary | { readonly message: string };
    if ("message" in said) throw invalid(said.message);
    return said;
  } finally {
    socket.destroy();
  }
}
