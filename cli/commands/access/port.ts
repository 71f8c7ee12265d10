import { send, type Api } from "../../../client/api.ts";
import type { AccessPort } from "../../../contract/api/access-types.ts";
import { invalid, unavailable } from "../../../lib/errors.ts";
import { hostPortText, PORT_MAX } from "../../../lib/host-port.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { readText, type Context } from "../../context.ts";
import { listFlag, textFlag, uintFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";

interface OpenFlags {
  readonly port?: number;
  readonly name?: readonly string[];
  readonly cert?: string;
  readonly key?: string;
}

const CLOSED = "The access port is closed. To open it: swarm access open\n";

/** Prints each manager's address. Throws unless all of them have applied the setting. */
async function report(
  api: Api,
  ask: () => Promise<AccessPort>,
  { out, err }: Context,
): Promise<void> {
  // Read first, because the request may replace the port that this client uses.
  const nodes = await send(api, "GET /nodes", { query: { filters: { role: ["manager"] } } });
  const { Port: port, Names = [], Managers, Pin, Warnings = [] } = await ask();
  if (port === undefined && Managers.length === 0) return out.write(CLOSED);
  for (const { NodeID, Addr, Error: error } of Managers) {
    const name = nodes.find(({ ID }) => ID === NodeID)?.Description.Hostname || NodeID;
    out.write(`${name}: ${error === undefined ? `https://${Addr}` : `FAILED: ${error}`}\n`);
  }
  if (port === undefined)
    throw unavailable(
      `the port may still be open on the managers above. Each closes it when it reaches the leader again: stop its swarmd if that cannot wait, and check with "swarm access status"`,
    );
  for (const host of Names) out.write(`By name: https://${hostPortText({ host, port })}\n`);
  if (!Pin)
    out.write(
      "Clients must already trust the certificate's CA. If it is private, append its root to the file of --cert.\n",
    );
  for (const warning of Warnings) err.write(`WARNING: ${printable(warning)}\n`);
  const failed = Managers.filter((one) => one.Error !== undefined).length;
  if (failed > 0)
    throw unavailable(
      `the port does not work on ${failed} of ${Managers.length} managers. The setting is stored, and they keep trying: check with "swarm access status", or change it with "swarm access open --port PORT"`,
    );
}

export function addPortCommands(access: SwarmCommand, context: Context): void {
  const read = async (file?: string): Promise<string | undefined> =>
    file === undefined ? undefined : readText(file, context);
  access
    .command("open")
    .description("Serve the API and the dashboard over TLS on every manager")
    .addOption(uintFlag("port", "TCP port (default 2376)"))
    .addOption(listFlag("name", "Further DNS name or IP address at which clients reach managers"))
    .addOption(textFlag("cert", "Certificate chain (default: one from the swarm's CA)", "file"))
    .addOption(textFlag("key", "Key of --cert", "file"))
    .action(async ({ port, name, cert, key }: OpenFlags, command: SwarmCommand) => {
      if (port === 0) throw invalid(`a port is between 1 and ${PORT_MAX}`);
      const body = { Port: port, Names: name, Certificate: await read(cert), Key: await read(key) };
      if (body.Certificate === "" || body.Key === "")
        throw invalid(`${body.Key === "" ? key : cert} is empty`);
      const api = await apiOf(command, context);
      await report(api, () => send(api, "POST /skep/v1/access-port", { body }), context);
      context.err.write("Next: swarm invite NAME --project PROJECT\n");
    });
  access
    .command("close")
    .description("Close the access port on every manager; roles and tokens are kept")
    .action(async (_: object, command: SwarmCommand) => {
      const api = await apiOf(command, context);
      await report(api, () => send(api, "DELETE /skep/v1/access-port"), context);
    });
  access
    .command("status")
    .description("Show each manager's access port, and whether it works")
    .action(async (_: object, command: SwarmCommand) => {
      const api = await apiOf(command, context);
      await report(api, () => send(api, "GET /skep/v1/access-port"), context);
    });
}
