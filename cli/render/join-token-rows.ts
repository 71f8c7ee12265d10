import type { JoinToken } from "../../contract/api/skep-types.ts";
import { ago, humanDuration } from "../../lib/ago.ts";
import { isMadeAhead } from "../../lib/schedule.ts";
import { labelReader, labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

export const JOIN_TOKEN_LISTING: Listing<JoinToken> = {
  table: "{{.ID}}\t{{.Name}}\t{{.Role}}\t{{.Labels}}\t{{.Uses}}\t{{.Expires}}\t{{.From}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    Role: "ROLE",
    Availability: "AVAILABILITY",
    Labels: "LABELS",
    Uses: "USES",
    Expires: "EXPIRES",
    From: "FROM",
    CreatedAt: "CREATED",
  },
  quiet: "{{.ID}}",
  wide: { AVAILABILITY: (token) => token.Availability, CREATED: (token) => token.CreatedAt },
};

/** When a token expires: `in 23 hours`, `5 minutes ago`, `never`. */
function expiry({ CreatedAt, ExpiresAt }: JoinToken, now: number): string {
  if (ExpiresAt === undefined) return "never";
  if (isMadeAhead(Date.parse(CreatedAt), Date.parse(ExpiresAt), now))
    return "not valid: created in the future";
  const left = Date.parse(ExpiresAt) - now;
  return left > 0 ? `in ${humanDuration(left).toLowerCase()}` : ago(ExpiresAt, now);
}

/** Rows in the server's order, the oldest first. */
export function joinTokenRows(tokens: readonly JoinToken[], now: number): readonly Row[] {
  return tokens.map((token) => ({
    [OBJECT]: token,
    ID: token.ID,
    Name: token.Name ?? "",
    Role: token.Role,
    Availability: token.Availability,
    Labels: labelText(token.Labels),
    Label: labelReader(token.Labels),
    Uses: token.UsesMax === 0 ? String(token.Uses) : `${token.Uses}/${token.UsesMax}`,
    Expires: expiry(token, now),
    From: token.From.length === 0 ? "anywhere" : token.From.join(","),
    CreatedAt: ago(token.CreatedAt, now),
  }));
}
