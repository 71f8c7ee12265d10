import { isSwarmError, messageOf } from "./errors.ts";

const ERROR_LENGTH_MAX = 300;

/** One line without the data that errors tend to quote: parsed text, rejected arguments and the logins in URLs. */
export function errorText(error: unknown): string {
  const [line = ""] = messageOf(error).split("\n");
  const text = isSwarmError(error)
    ? line
    : `${error instanceof Error ? error.name : "Error"}: ${line.replace(/".*|(?<=Received ).*/, "…")}`;
  return text.replaceAll(/(?<=:\/\/)\S*@/g, "").slice(0, ERROR_LENGTH_MAX);
}
