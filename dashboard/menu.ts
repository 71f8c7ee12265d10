import type { Route } from "./route.ts";
import type { OwnRouteKey } from "../contract/routes/table.ts";

export interface MenuItem {
  readonly title: string;
  readonly link: string;
  /** The screens that belong to it. */
  readonly screens: readonly Route["screen"][];
  /** The route that the user's role must allow. @default every role does */
  readonly needs?: OwnRouteKey;
}

function item(title: string, needs?: OwnRouteKey, ...others: readonly Route["screen"][]): MenuItem {
  const screen = title.toLowerCase() as Route["screen"];
  return { title, link: `#/${screen}`, screens: [screen, ...others], ...(needs && { needs }) };
}

export const MENU: readonly (readonly MenuItem[])[] = [
  [
    { title: "Overview", link: "#/", screens: ["overview"] },
    item("Services", undefined, "service", "terminal"),
    item("Stacks", undefined, "stack", "editor"),
    item("Jobs"),
    item("Sites", "GET /skep/v1/sites"),
  ],
  [item("Nodes", undefined, "node"), item("Managers"), item("Networks")],
  [
    item("Volumes", "GET /skep/v1/volumes"),
    item("Images", "GET /skep/v1/images"),
    item("Secrets", "GET /secrets"),
    item("Configs"),
  ],
  [
    item("History", "GET /skep/v1/changes"),
    item("Notifications", "GET /skep/v1/receivers"),
    item("Teams", "GET /skep/v1/role-bindings"),
  ],
];
