import type { Api } from "../client/api.ts";
import type { Work } from "../client/work.ts";
import type { Context } from "./context.ts";
import { printable } from "./render/printable.ts";

/** A command's context for the client library. Its warnings go to standard error. */
export function workOf(api: Api, { clock, signal, err }: Context): Work {
  return { api, clock, signal, onWarning: (text) => err.write(`${printable(text)}\n`) };
}
