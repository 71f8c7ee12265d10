import { send, type Api } from "../../../client/api.ts";
import type { SecretOrConfig } from "../../../contract/api/types.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { secretText, type SecretKind } from "../../render/secret-rows.ts";
import { addInspect } from "../../verbs/inspect.ts";

export function addSecretInspect(parent: SwarmCommand, context: Context, kind: SecretKind): void {
  const read = (api: Api, id: string): Promise<SecretOrConfig> =>
    send(api, `GET /${kind}s/:id`, { id });
  addInspect(parent, context, kind, read, secretText);
}
