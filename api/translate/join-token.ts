import type { JoinTokenRequest } from "../../contract/api/request-types.ts";
import type * as Skep from "../../contract/api/skep-types.ts";
import { make } from "../../proto/codec.ts";
import { NodeAvailability, NodeRole } from "../../proto/generated.ts";
import type { CreateJoinTokenRequest, JoinToken } from "../../proto/generated.ts";
import type { Decoded } from "../route-input.ts";
import { metaJson, timeText, some } from "./common.ts";
import { AVAILABILITIES, ROLES } from "./node.ts";

/** One token of `GET /skep/v1/join-tokens`. `UsesMax` 0 means unlimited; without `ExpiresAt` it never expires. */
export function joinTokenJson({ id, meta, spec, uses }: JoinToken): Skep.JoinToken {
  const { expiresAtMs = 0 } = spec ?? {};
  return {
    ID: id,
    ...metaJson(meta),
    Name: some(spec?.annotations?.name ?? ""),
    Labels: spec?.annotations?.labels ?? {},
    Role: spec?.role === NodeRole.MANAGER ? "manager" : "worker",
    Availability: AVAILABILITIES.word(spec?.availability ?? NodeAvailability.ACTIVE),
    ExpiresAt: expiresAtMs === 0 ? undefined : timeText(expiresAtMs),
    Uses: uses,
    UsesMax: spec?.usesMax ?? 0,
    From: spec?.from ?? [],
  };
}

export function readJoinToken(json: Decoded<JoinTokenRequest>): CreateJoinTokenRequest {
  return {
    spec: make("JoinTokenSpec", {
      annotations: { name: json.Name, labels: json.Labels },
      role: ROLES.parse(json.Role, NodeRole.WORKER),
      availability: AVAILABILITIES.parse(json.Availability, NodeAvailability.ACTIVE),
      usesMax: json.UsesMax,
      from: json.From,
    }),
    lifetimeNs: json.Lifetime,
  };
}
