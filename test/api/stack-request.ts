import { JsonObject } from "../../api/json-object.ts";
import { readInput, type Decoded } from "../../api/route-input.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";

/** The body of a deployment as its route gets it. */
export function decodedRequest(given: object): Decoded<StackRequest> {
  const request = { params: {}, query: new URLSearchParams(), body: new JsonObject(given) };
  return (readInput("POST /skep/v1/stacks/:name", request) as { body: Decoded<StackRequest> }).body;
}
