import { make } from "../../proto/codec.ts";
import { NodeAvailability, NodeRole } from "../../proto/generated.ts";
import type { CreateJoinTokenRequest, JoinToken } from "../../proto/generated.ts";
import type { JsonObject } from "../json-object.ts";
import { annotationsJson, metaJson, readAnnotations, timeText, type Json } from "./common.ts";
import { AVAILABILITIES, ROLES } from "./node.ts";

/** One token of `GET /skep/v1/join-tokens`. `UsesMax` 0 means unlimited; without `ExpiresAt` it never expires. */
export function joinTokenJson({ id, meta, spec, uses }: JoinToken): Json {
  const { expiresAtMs = 0 } = spec ?? {};
  return {
    ID: id,
    ...metaJson(meta),
    ...annotationsJson(spec?.annotations ?? null),
    Role: ROLES.word(spec?.role ?? NodeRole.WORKER),
    Availability: AVAILABILITIES.word(spec?.availability ?? NodeAvailability.ACTIVE),
    ExpiresAt: expiresAtMs === 0 ? undefined : timeText(expiresAtMs),
    Uses: uses,
    UsesMax: spec?.usesMax ?? 0,
    From: spec?.from ?? [],
  };
}

/** Reads the properties of a new token; `Lifetime` is in nanoseconds. Throws 400. */
export function readJoinToken(json: JsonObject): CreateJoinTokenRequest {
  return {
    spec: make("JoinTokenSpec", {
      annotations: readAnnotations(json),
      role: ROLES.parse(json.text("Role"), NodeRole.WORKER),
      availability: AVAILABILITIES.parse(json.text("Availability"), NodeAvailability.ACTIVE),
      usesMax: json.unsigned("UsesMax"),
      from: json.texts("From"),
    }),
    lifetimeNs: json.integer("Lifetime"),
  };
}
