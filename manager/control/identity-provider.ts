import { SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { ControlApi } from "../../proto/generated.ts";
import { readView, type ControlModules } from "./context.ts";

/** The calls on the swarm's OpenID Connect provider. The HTTP API validates its settings, by contacting it. */
export function identityProviderApi(
  modules: ControlModules,
): Pick<ControlApi, "setIdentityProvider" | "getIdentityProvider"> {
  return {
    setIdentityProvider: async ({ spec, clientSecret }, call) => {
      const id = newId(modules.random);
      await modules.store.update((tx) => {
        const [old] = tx.view.identityProvider.all();
        if (old) tx.remove("identityProvider", old);
        else if (!spec) throw new SwarmError("not-found", "this swarm has no identity provider");
        if (spec)
          tx.create("identityProvider", make("IdentityProvider", { id, spec, clientSecret }));
      }, call);
      return {};
    },
    getIdentityProvider: async ({ consistency }, call) => {
      const [provider = null] = (await readView(modules, consistency, call)).identityProvider.all();
      return { provider };
    },
  };
}
