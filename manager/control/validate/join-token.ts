import { invalid } from "../../../lib/errors.ts";
import { NodeAvailability, NodeRole, type JoinTokenSpec } from "../../../proto/generated.ts";
import { blockOf } from "../../../lib/subnet.ts";
import { checkEnum } from "./check.ts";
import { checkFileName } from "./names.ts";

const LABELS_MAX = 64;
const RANGES_MAX = 64;

/** Checks the spec of a join token. Returns it with normalised address ranges. */
export function checkJoinToken(spec: JoinTokenSpec | null): JoinTokenSpec {
  if (!spec) throw invalid("a join token needs a spec");
  checkEnum(spec.role, NodeRole, "Role");
  checkEnum(spec.availability, NodeAvailability, "Availability");
  if (spec.annotations?.name) checkFileName(spec.annotations);
  const labels = Object.keys(spec.annotations?.labels ?? {});
  if (labels.includes("")) throw invalid("a label needs a name: key=value");
  if (labels.length > LABELS_MAX)
    throw invalid(`${labels.length} labels are too many: a join token has at most ${LABELS_MAX}`);
  if (spec.from.length > RANGES_MAX)
    throw invalid(
      `${spec.from.length} ranges are too many: a join token has at most ${RANGES_MAX}`,
    );
  return { ...spec, from: spec.from.map(checkBlock) };
}

function checkBlock(text: string): string {
  const block = blockOf(text);
  if (block !== undefined) return block;
  throw invalid(`invalid range of addresses "${text}": use CIDR, such as 10.0.1.0/24`);
}
