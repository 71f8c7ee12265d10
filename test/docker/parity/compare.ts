import { isDeepStrictEqual } from "node:util";
import type { Normal } from "./normalise.ts";
import { fields } from "./normalise.ts";
import type { Step } from "./step.ts";

/** The text of an error without the prefix of gRPC errors, in lower case. */
function plain(body: unknown): string {
  const { message = "" } = (body ?? {}) as { readonly message?: string };
  return (typeof body === "string" ? body : message)
    .replace(/^rpc error: code = \w+ desc = /, "")
    .toLowerCase();
}

/** Errors that Go's JSON parser and ours word differently; the status is compared. */
const PARSER =
  /^(json: |invalid json|unexpected e|invalid character|got eof|strconv|expanding|content-type specified)/;

/** Docker answers some errors of the client with 500, and Skep with 4xx. */
function sameStatus(docker: number, skep: number): boolean {
  return docker === skep || (docker === 500 && skep >= 400 && skep < 500);
}

function sameRefusal(step: Step, docker: Normal, skep: Normal): boolean {
  const [theirs, ours] = [plain(docker.body), plain(skep.body)];
  if (step.says !== undefined) return ours === step.says.toLowerCase() && !ours.startsWith(theirs);
  return PARSER.test(theirs) || ours.startsWith(theirs);
}

function without(body: unknown, names: readonly string[]): unknown {
  return JSON.parse(JSON.stringify(body), (name, value: unknown) =>
    names.includes(name) ? undefined : value,
  );
}

/** The difference between two replies; undefined = nothing relevant. */
export function difference(step: Step, docker: Normal, skep: Normal): string | undefined {
  const told = `\n  docker ${JSON.stringify(docker)}\n  skep   ${JSON.stringify(skep)}`;
  if (step.differs) {
    if (docker.status === skep.status) return `no longer differs (${step.differs.why})${told}`;
    return skep.status === step.differs.status ? undefined : `another status${told}`;
  }
  if (!sameStatus(docker.status, skep.status)) return `another status${told}`;
  if (step.adds && docker.body === "")
    return isDeepStrictEqual(without(skep.body, step.adds), {}) ? undefined : `another body${told}`;
  if (docker.type !== skep.type) return `another content type${told}`;
  if (step.compare === "nothing") return undefined;
  if (docker.status >= 400)
    return sameRefusal(step, docker, skep) ? undefined : `another refusal${told}`;
  const pick = step.compare === "fields" ? fields : (body: unknown): unknown => body;
  if (isDeepStrictEqual(pick(docker.body), pick(without(skep.body, step.adds ?? []))))
    return undefined;
  return `another body${told}`;
}
