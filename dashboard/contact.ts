/** Whether the server answers. A frozen server closes no connection, so only a missing heartbeat shows it. */
import { useEffect, useState } from "preact/hooks";
import { RETRY_MS } from "../client/follow/follow.ts";
import { linesOf } from "../client/transport/lines.ts";
import { unavailable } from "../lib/errors.ts";
import { anySignal } from "./any-signal.ts";
import { browserClock } from "./browser-clock.ts";
import { HEARTBEAT_MS, HEARTBEAT_PATH } from "./server/stream-messages.ts";
import { ENDED, openStream } from "./socket.ts";

const SILENCE_MS = 4 * HEARTBEAT_MS;

export interface Contact {
  /** While the server does not answer: when it last did. */
  readonly lostAt?: number;
  /** Incremented when everything has to be read again: the server is back, or the user's rights have changed. */
  readonly revision: number;
}

let reachable = new AbortController();

/** Aborted while the server does not answer. */
export function contactSignal(): AbortSignal {
  return reachable.signal;
}

/** Waits in two steps. In a tab that was busy, the first timer can fire before the heartbeats that have arrived are read. */
function afterSilence(then: () => void): () => void {
  let cancel = browserClock.after(SILENCE_MS - HEARTBEAT_MS, () => {
    cancel = browserClock.after(HEARTBEAT_MS, then);
  });
  return () => cancel();
}

/** Listens to the heartbeat, and connects again, until `signal` aborts. */
async function watch(show: (contact: Contact) => void, signal: AbortSignal): Promise<void> {
  let revision = 0;
  let heardAt = browserClock.now();
  let rights: string | undefined;
  reachable = new AbortController();
  while (!signal.aborted) {
    const silence = new AbortController();
    const expect = (): (() => void) => afterSilence(() => silence.abort());
    let cancel = expect();
    try {
      const either = anySignal(signal, silence.signal);
      for await (const line of linesOf(await openStream({ path: HEARTBEAT_PATH }, either))) {
        cancel();
        cancel = expect();
        heardAt = browserClock.now();
        const isBack = reachable.signal.aborted;
        if (isBack) reachable = new AbortController();
        if (isBack || line !== (rights ?? line)) show({ revision: ++revision });
        rights = line;
      }
    } catch {
      // However the heartbeat has ended, the server counts as lost until the next one.
    }
    cancel();
    if (signal.aborted) return;
    reachable.abort(unavailable(ENDED));
    show({ revision, lostAt: heardAt });
    await new Promise<void>((resolve) => browserClock.after(RETRY_MS, resolve));
  }
}

export function useContact(): Contact {
  const [contact, setContact] = useState<Contact>({ revision: 0 });
  useEffect(() => {
    const closing = new AbortController();
    void watch(setContact, closing.signal);
    return () => closing.abort();
  }, []);
  return contact;
}
