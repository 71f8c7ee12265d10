import { SwarmError } from "../../lib/errors.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type { ReachAsk, ReachInput, ReachOutput } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";

/** An open request for access to tasks. */
export interface OpenAccess {
  readonly outputs: AsyncIterable<ReachOutput>;
  /** Sets the messages to send after the first one. If it is never called, only the first one is sent. */
  send(inputs: AsyncIterable<ReachInput>): void;
}

async function* nothing(): AsyncIterable<ReachInput> {}

/** Requests access to tasks. Nothing is sent before the outputs are read. */
export function openAccess(request: ApiRequest, fields: Fields<ReachAsk>): OpenAccess {
  const ask = make("ReachAsk", { ...fields, client: request.client } as Fields<ReachAsk>);
  let send: (inputs: AsyncIterable<ReachInput>) => void = () => {};
  const rest = new Promise<AsyncIterable<ReachInput>>((resolve) => {
    send = resolve;
  });
  const inputs = async function* (): AsyncIterable<ReachInput> {
    yield { kind: "ask", ask };
    yield* await rest;
  };
  const taskAccess = request.taskAccess();
  const outputs = async function* (): AsyncIterable<ReachOutput> {
    try {
      yield* taskAccess.open(inputs(), request.call);
    } finally {
      send(nothing());
    }
  };
  return { outputs: outputs(), send };
}

/** Waits until the node reports that it has started. Returns the rest of `outputs`. */
export async function started({ outputs }: OpenAccess): Promise<AsyncIterator<ReachOutput>> {
  const rest = outputs[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done || first.value.kind !== "started")
    throw new SwarmError("internal", "the node did not report that it has started");
  return rest;
}
