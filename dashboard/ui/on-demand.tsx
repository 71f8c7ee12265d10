import type { ComponentType, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../lib/errors.ts";

/** A screen whose code is loaded when it is first shown, to keep the page small. */
export function onDemand<P extends object>(
  load: () => Promise<ComponentType<P>>,
): (props: P) => JSX.Element {
  let Loaded: ComponentType<P> | undefined;
  return function OnDemand(props) {
    const [, setLoaded] = useState(false);
    const [error, setError] = useState("");
    useEffect(() => {
      load().then(
        (component) => {
          Loaded = component;
          setLoaded(true);
        },
        (cause: unknown) => setError(messageOf(cause)),
      );
    }, []);
    if (Loaded) return <Loaded {...props} />;
    if (error === "") return <p class="empty">Loading …</p>;
    return <p class="banner">This screen cannot be loaded: {error}. Reload the page.</p>;
  };
}
