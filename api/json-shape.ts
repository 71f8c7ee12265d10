import { DEPTH_MAX, exceededLimit, TOO_MANY_VALUES } from "../contract/json-limits.ts";
import { badRequest } from "./request-error.ts";

/** Refuses JSON that is too expensive for its size, because of deep nesting or many values. Throws 400. */
export function checkShape(json: Buffer): void {
  const limit = exceededLimit(json);
  if (limit === "depth") throw badRequest(`invalid JSON: more than ${DEPTH_MAX} levels deep`);
  if (limit === "values")
    throw badRequest(
      `the request has ${TOO_MANY_VALUES}: use fewer, or put the data into a config`,
      { reason: "too-large" },
    );
}
