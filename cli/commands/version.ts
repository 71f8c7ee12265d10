import type { ServerVersion } from "../../contract/api/types.ts";
import { buildVersion } from "../../lib/version.ts";
import { connectionFlags, apiOf, type SwarmCommand } from "../command.ts";
import { contextName } from "../connection.ts";
import type { Context } from "../context.ts";
import { versionText } from "../render/version-text.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";
import { send } from "../../client/api.ts";

/** Node's names of architectures → those of docker's versions. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386" };

export function addVersion(command: SwarmCommand, context: Context): void {
  addAnswerFlags(command, "f").action(async (flags: AnswerFlags) => {
    const client = {
      Version: buildVersion(),
      NodeVersion: process.versions.node,
      Os: process.platform,
      Arch: ARCHITECTURES[process.arch] ?? process.arch,
      Context: contextName(connectionFlags(command), context),
    };
    const print = (server: ServerVersion | null): void =>
      printAnswer({ Client: client, Server: server }, flags, versionText, context);
    let server: ServerVersion;
    try {
      const api = await apiOf(command, context);
      server = await send(api, "GET /version");
    } catch (error) {
      print(null);
      throw error;
    }
    print(server);
  });
}
