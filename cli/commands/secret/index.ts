import { send, type Api } from "../../../client/api.ts";
import type { SecretOrConfig } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters, addListFlags, type ListFlags } from "../../flags/list.ts";
import { renderListing } from "../../render/listing.ts";
import {
  SECRET_LISTINGS,
  secretRows,
  secretText,
  type SecretKind,
} from "../../render/secret-rows.ts";
import { addInspect } from "../../verbs/inspect.ts";
import { addRm } from "../../verbs/rm.ts";
import { addSecretCreate } from "./create.ts";

export function addSecretCommands(group: SwarmCommand, context: Context, kind: SecretKind): void {
  addSecretCreate(group, context, kind);
  const read = (api: Api, id: string): Promise<SecretOrConfig> =>
    send(api, `GET /${kind}s/:id`, { id });
  addInspect(group, context, kind, read, secretText);
  addSecretLs(group, context, kind);
  addRm(group, context, {
    noun: kind.toUpperCase(),
    route: `DELETE /${kind}s/:id`,
    description: `Remove one or more ${kind}s`,
  });
}

function addSecretLs(parent: SwarmCommand, context: Context, kind: SecretKind): void {
  const command = parent.command("ls").alias("list").description(`List ${kind}s`);
  addListFlags(command).action(async (flags: ListFlags) => {
    const api = await apiOf(command, context);
    const found = await send(api, `GET /${kind}s`, {
      query: { filters: groupFilters(flags.filter) },
    });
    const rows = secretRows(kind, found, context.clock.now());
    context.out.write(renderListing(SECRET_LISTINGS[kind], rows, flags));
  });
}
