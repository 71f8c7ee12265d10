import { SHARED_LABEL, TEAM_LABEL } from "../contract/api/labels.ts";
import type { Annotations } from "../proto/generated.ts";

export interface Annotated {
  readonly annotations: Annotations | null;
}

export function nameOf({ spec }: { readonly spec: Annotated | null }): string {
  return spec?.annotations?.name ?? "";
}

export function labelOf(spec: Annotated | null | undefined, key: string): string {
  return spec?.annotations?.labels[key] ?? "";
}

/** The team that owns an object; empty if none does. */
export function ownerOf(spec: Annotated | null | undefined): string {
  return labelOf(spec, TEAM_LABEL);
}

/** Whether every team may use the object. */
export function isShared(spec: Annotated | null): boolean {
  return labelOf(spec, SHARED_LABEL) === "true";
}

/** `spec` with a label, or without it if `value` is empty. */
export function withLabel<S extends Annotated>(spec: S, key: string, value: string): S {
  if (spec.annotations?.labels[key] === (value || undefined)) return spec;
  const { [key]: _, ...others } = spec.annotations?.labels ?? {};
  const labels = value === "" ? others : { ...others, [key]: value };
  return { ...spec, annotations: { name: "", ...spec.annotations, labels } };
}
