import type { SecretOrConfig } from "../../contract/api/types.ts";
import { ago } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import { labelReader, labelText } from "./labels.ts";
import { block, field, pairs, type Line } from "./lines.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

/** Secrets and configs, which are listed and described alike. */
export type SecretKind = "secret" | "config";

const HEADERS = {
  ID: "ID",
  Name: "NAME",
  CreatedAt: "CREATED",
  UpdatedAt: "UPDATED",
  Labels: "LABELS",
};

const WIDE = { LABELS: ({ Spec }: SecretOrConfig) => labelText(Spec.Labels) };

export const SECRET_LISTINGS: Readonly<Record<SecretKind, Listing<SecretOrConfig>>> = {
  secret: {
    table: "{{.ID}}\t{{.Name}}\t{{.Driver}}\t{{.CreatedAt}}\t{{.UpdatedAt}}",
    headers: { ...HEADERS, Driver: "DRIVER" },
    quiet: "{{.ID}}",
    wide: WIDE,
  },
  config: {
    table: "{{.ID}}\t{{.Name}}\t{{.CreatedAt}}\t{{.UpdatedAt}}",
    headers: HEADERS,
    quiet: "{{.ID}}",
    wide: WIDE,
  },
};

/** Rows sorted by name. `now` is milliseconds since the epoch. */
export function secretRows(
  kind: SecretKind,
  found: readonly SecretOrConfig[],
  now: number,
): readonly Row[] {
  return found
    .toSorted((a, b) => byName(a.Spec.Name, b.Spec.Name))
    .map((object) => ({
      [OBJECT]: object,
      ID: object.ID,
      Name: object.Spec.Name,
      ...(kind === "secret" ? { Driver: object.Spec.Driver?.Name ?? "" } : {}),
      CreatedAt: ago(object.CreatedAt, now),
      UpdatedAt: ago(object.UpdatedAt, now),
      Labels: labelText(object.Spec.Labels),
      Label: labelReader(object.Spec.Labels),
    }));
}

/** `secret inspect --pretty` and `config inspect --pretty`. Only configs show their data. */
export function secretText({ ID, CreatedAt, UpdatedAt, Spec }: SecretOrConfig): string {
  const lines: readonly Line[] = [
    field("ID", ID),
    field("Name", Spec.Name),
    ...block("Labels", pairs(Spec.Labels)),
    field("Driver", Spec.Driver?.Name),
    field("Created at", CreatedAt),
    field("Updated at", UpdatedAt),
    ...(Spec.Data === undefined
      ? []
      : ["Data:", Buffer.from(Spec.Data, "base64").toString().trimEnd()]),
  ];
  return lines.filter((line) => line !== undefined).join("\n");
}
