import { invalid, type SwarmError } from "../errors.ts";

export function templateError(reason: string): SwarmError {
  return invalid(`template: ${reason}`);
}
