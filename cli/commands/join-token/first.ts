import { send, type Api } from "../../../client/api.ts";
import type { Node } from "../../../contract/api/types.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { parseDuration } from "../../../lib/units.ts";
import type { Context } from "../../context.ts";
import { joinAdvice } from "../../render/join-advice.ts";
import { printable } from "../../render/printable.ts";

const HOURS = 24;

/** Prints the token of `swarm init`. It expires, because that output ends up in logs and chats. */
export async function printFirstToken(api: Api, manager: Node, context: Context): Promise<void> {
  const command = `"swarm join-token create --expires ${HOURS}h"`;
  const body = { Lifetime: parseDuration(`${HOURS}h`) };
  try {
    const { Token } = await send(api, "POST /skep/v1/join-tokens", { body });
    context.out.write(joinAdvice("worker", Token, manager));
    context.out.write(`This token expires in ${HOURS} hours. For another, run ${command}.\n`);
  } catch (error) {
    // Only warn: the swarm exists by now, and the rest of the output may contain its unlock key.
    if (!isSwarmError(error) || context.signal.aborted) throw error;
    context.err.write(
      `WARNING: no join token was created: ${printable(error.message)}. To add a worker, run ${command}.\n`,
    );
  }
}
