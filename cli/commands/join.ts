import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import { readText, type Context } from "../context.ts";
import { addDaemonFlags, withDaemon, type DaemonFlags } from "../daemon/ensure.ts";
import { addAddressFlags, addressBody, type AddressFlags } from "../daemon/membership.ts";
import { textFlag } from "../flags/option.ts";
import { JOIN_HEADERS, send } from "../../client/api.ts";

interface JoinFlags extends AddressFlags, DaemonFlags {
  readonly token?: string;
  readonly tokenFile?: string;
}

/** `swarm join`: makes this node a member of a swarm. The token determines its role. */
export function addJoin(command: SwarmCommand, context: Context): void {
  command.argument("HOST:PORT");
  addDaemonFlags(addAddressFlags(command))
    .addOption(textFlag("token", "Token for entry into the swarm"))
    .addOption(textFlag("token-file", "Read the token from a file, - for standard input", "file"))
    .action((remote: string, flags: JoinFlags) => runJoin(remote, flags, command, context));
}

async function runJoin(
  remote: string,
  flags: JoinFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const token = await readToken(flags, context);
  if (token === "")
    throw invalid(
      "a token is needed to join: --token SWMTKN-1-…. To print it, run this on a manager: " +
        '"swarm join-token worker"',
    );
  const { Swarm } = await withDaemon(command, flags, context, async (api) => {
    const body = { ...addressBody(flags), RemoteAddrs: [remote], JoinToken: token };
    await send(api, "POST /swarm/join", { body, headers: JOIN_HEADERS });
    return send(api, "GET /info");
  });
  const role = Swarm.ControlAvailable ? "manager" : "worker";
  context.out.write(`This node joined a swarm as a ${role}.\n`);
  for (const warning of Swarm.Warnings ?? []) context.err.write(`${warning}\n`);
}

/** A token from a file does not appear in the process list. */
async function readToken({ token, tokenFile }: JoinFlags, context: Context): Promise<string> {
  if (tokenFile === undefined) return token ?? "";
  if (token !== undefined) throw invalid("give either --token or --token-file, not both");
  return (await readText(tokenFile, context)).trim();
}
