import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { send, ifFound, type Api } from "../api.ts";

type Kind = "configs" | "networks" | "secrets" | "services";

export async function removeIfThere(api: Api, kind: Kind, ref: string): Promise<void> {
  await ifFound(send(api, `DELETE /${kind}/:id`, { id: ref }));
}

/** Like `removeIfThere`, for an object that stopping tasks may still use. Returns true, or the refusal's message. */
export async function removeWhenUnused(api: Api, kind: Kind, ref: string): Promise<true | string> {
  try {
    await removeIfThere(api, kind, ref);
    return true;
  } catch (error) {
    if (isSwarmError(error, "invalid")) return messageOf(error);
    throw error;
  }
}
