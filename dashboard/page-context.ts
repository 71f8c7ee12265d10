import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Action } from "./actions/action.ts";
import type { Contact } from "./contact.ts";
import type { Caller } from "../contract/api/skep-types.ts";
import type { OwnRouteKey } from "../contract/routes/table.ts";

/** The context shared by all components. */
export interface Page {
  /** The user, once that is known. */
  readonly caller?: Caller;
  /** Whether the user's role allows a route, such as `DELETE /services/:id`. False until that is known. */
  readonly may: (route: OwnRouteKey) => boolean;
  readonly begin: (action: Action) => void;
  /** Incremented when an action has ended, so that lists without events are read again. */
  readonly done: number;
  readonly contact: Contact;
  /** False while what the page shows may be outdated. No action is offered then. */
  readonly isLive: boolean;
}

export const PageContext = createContext<Page>({
  may: () => false,
  begin: () => {},
  done: 0,
  contact: { revision: 0 },
  isLive: false,
});

export function usePage(): Page {
  return useContext(PageContext);
}
