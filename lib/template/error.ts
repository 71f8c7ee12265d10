import { invalid, type SwarmError } from "../errors.ts";

/** The error of a template that does not parse or cannot be evaluated. */
export function templateError(reason: string): SwarmError {
  return invalid(`template: ${reason}`);
}
