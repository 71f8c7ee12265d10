import { SwarmError } from "../../lib/errors.ts";

/** The error of an operation that the present state does not allow. */
export function refusal(text: string): SwarmError {
  return new SwarmError("failed-precondition", text);
}
