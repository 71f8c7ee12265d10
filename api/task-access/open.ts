import { SwarmError } from "../../lib/errors.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type { AccessRequest, AccessInput, AccessOutput } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";

export interface OpenAccess {
  readonly outputs: AsyncIterable<AccessOutput>;
  /** Sets the messages to send after the first one. If it is never called, only the first one is sent. */
  send(inputs: AsyncIterable<AccessInput>): void;
}

async function* nothing(): AsyncIterable<AccessInput> {}

/** Requests access to tasks. Nothing is sent before the outputs are read. */
export function openAccess(request: ApiRequest, fields: Fields<AccessRequest>): OpenAccess {
  const ask = make("AccessRequest", { ...fields, client: request.client } as Fields<AccessRequest>);
  const { promise: rest, resolve: send } = Promise.withResolvers<AsyncIterable<AccessInput>>();
  const inputs = async function* (): AsyncIterable<AccessInput> {
    yield { kind: "ask", ask };
    yield* await rest;
  };
  const taskAccess = request.taskAccess();
  const outputs = async function* (): AsyncIterable<AccessOutput> {
    try {
      yield* taskAccess.open(inputs(), request.call);
    } finally {
      send(nothing());
    }
  };
  return { outputs: outputs(), send };
}

/** Waits until the node reports that it has started. Returns the rest of `outputs`. */
export async function started({ outputs }: OpenAccess): Promise<AsyncIterator<AccessOutput>> {
  const rest = outputs[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done || first.value.kind !== "started")
    throw new SwarmError("internal", "the node did not report that it has started");
  return rest;
}
