import { wrongDnsName, wrongFileName } from "../../../contract/api/object-rules.ts";
import { invalid } from "../../../lib/errors.ts";
import type { Annotations } from "../../../proto/generated.ts";

export function requireName(annotations: Annotations | null): Annotations {
  if (!annotations || annotations.name === "") throw invalid("meta: name must be provided");
  return annotations;
}

export function checkDnsName(annotations: Annotations | null): Annotations {
  const named = requireName(annotations);
  const why = wrongDnsName(named.name);
  if (why !== undefined) throw invalid(why);
  return named;
}

export function checkFileName(annotations: Annotations | null): Annotations {
  if (!annotations || annotations.name === "") throw invalid("name must be provided");
  const why = wrongFileName(annotations.name);
  if (why !== undefined) throw invalid(why);
  return annotations;
}
