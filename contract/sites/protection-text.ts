import type { Site } from "./site-types.ts";

/** Describes a site's protection, as in `password (from shop.example.com), 2 ranges`. */
export function protectionText({ Password, Allow }: Site): string {
  const from = (site: string | undefined): string => (site ? ` (from ${site})` : "");
  const ranges = Allow?.Ranges.length === 1 ? Allow.Ranges[0] : `${Allow?.Ranges.length} ranges`;
  const parts = [
    Password && `password${from(Password.InheritedFrom)}`,
    Allow && `${ranges}${from(Allow.InheritedFrom)}`,
  ];
  return parts.filter(Boolean).join(", ") || "none";
}
