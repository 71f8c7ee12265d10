import { humanDuration } from "../../lib/ago.ts";
import type { AccessToken, RoleBinding } from "../../contract/api/access-types.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

const ALL_TEAMS = "(all)";

export const BINDING_LISTING: Listing<RoleBinding> = {
  table: "{{.Name}}\t{{.Kind}}\t{{.Role}}\t{{.Team}}",
  headers: { Name: "NAME", Kind: "KIND", Role: "ROLE", Team: "TEAM" },
  quiet: "{{.Name}}",
  wide: {},
};

export function bindingRow(binding: RoleBinding): Row {
  const { User, Group, Role, Team = ALL_TEAMS } = binding;
  return { [OBJECT]: binding, Name: User ?? Group, Kind: User ? "user" : "group", Role, Team };
}

export const TOKEN_LISTING: Listing<AccessToken> = {
  table: "{{.ID}}\t{{.DisplayName}}\t{{.Purpose}}\t{{.Role}}\t{{.Team}}\t{{.Expires}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    DisplayName: "NAME",
    Purpose: "PURPOSE",
    Role: "ROLE",
    Team: "TEAM",
    Expires: "EXPIRES",
  },
  quiet: "{{.ID}}",
  wide: {
    CREATED: (token) => token.CreatedAt,
    PARENT: (token) => token.ParentID ?? "",
    CREATOR: (token) => token.CreatedBy ?? "",
  },
};

export function tokenRow(token: AccessToken, now: number): Row {
  const { ID, Name, Purpose, Role = "", Team = Role && ALL_TEAMS, ExpiresAt } = token;
  const DisplayName = token.DisplayName ?? Name;
  const Expires = expiryText(ExpiresAt, now);
  return { [OBJECT]: token, ID, Name, DisplayName, Purpose, Role, Team, Expires };
}

/** `in 4 weeks`. */
export function expiryText(time: string, now: number): string {
  return `in ${humanDuration(Date.parse(time) - now).toLowerCase()}`;
}
