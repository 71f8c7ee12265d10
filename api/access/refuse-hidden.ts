import { HIDDEN } from "../../contract/hidden.ts";
import type { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import { HIDDEN_BASE64 } from "./hidden-values.ts";

/** Finds the placeholder for a redacted value in JSON, also in base64, and with `<` escaped as Go's encoder does. */
const PLACEHOLDER = new RegExp(`(?:<|\\\\u003[cC])${HIDDEN.slice(1, -1)}|"${HIDDEN_BASE64}`);

/**
 * Throws 400 if a body was copied from a redacted reply. Storing it would replace the real values with placeholders.
 */
export function refuseHidden({ source, raw }: JsonObject): void {
  if (PLACEHOLDER.test(source || JSON.stringify(raw)))
    throw badRequest(
      `the request contains ${HIDDEN} in place of a value, so nothing was changed. Read the object again with the role operator, or fill in the real values`,
    );
}
