import type * as Json from "../../contract/api/access-types.ts";
import type { Role } from "../../contract/routes/route.ts";
import { make } from "../../proto/codec.ts";
import {
  TokenPurpose,
  type AccessToken,
  type RoleBinding,
  type RoleGrant,
} from "../../proto/generated.ts";
import { metaJson, some, timeText } from "./common.ts";

const PURPOSES: Readonly<Record<TokenPurpose, Json.AccessToken["Purpose"]>> = {
  [TokenPurpose.PROGRAM]: "program",
  [TokenPurpose.INVITATION]: "invitation",
  [TokenPurpose.LOGIN]: "login",
  [TokenPurpose.SESSION]: "session",
  [TokenPurpose.CERTIFICATE]: "certificate",
};

export function grantJson({ role, team }: RoleGrant): Json.Grant {
  return { Role: role as Role, Team: some(team) };
}

export function bindingJson({ spec }: RoleBinding): Json.RoleBinding {
  const [, User, Group] = /^(?:user:(.*)|group:(.*))$/s.exec(spec?.subject ?? "") ?? [];
  return { User, Group, ...grantJson(spec?.grant ?? make("RoleGrant")) };
}

export function accessTokenJson({
  id,
  meta,
  spec,
  expiresAtMs,
  creator,
}: AccessToken): Json.AccessToken {
  const { user, purpose, groups, grant, parentId } = spec ?? make("AccessTokenSpec");
  return {
    ID: id,
    ...metaJson(meta),
    Name: user,
    DisplayName: some(spec?.displayName ?? ""),
    Purpose: PURPOSES[purpose],
    ...(grant && grantJson(grant)),
    Groups: some(groups),
    ExpiresAt: timeText(expiresAtMs),
    ParentID: some(parentId),
    CreatedBy: creator?.user,
  };
}
