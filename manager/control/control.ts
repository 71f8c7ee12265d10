import { ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { ControlApi, DataOperation } from "../../proto/generated.ts";
import { accessPortApi } from "./access-port.ts";
import { accessTokenApi } from "./access-tokens.ts";
import { changeApi } from "./changes.ts";
import { clusterApi } from "./clusters.ts";
import { configCalls } from "./configs.ts";
import type { Store } from "../store/store.ts";
import { bindCalls, readView, storeForUsers, type ControlModules } from "./context.ts";
import { explainCalls } from "./explain.ts";
import { explainScale } from "./explain-scale.ts";
import { extensionCalls } from "./extensions.ts";
import { identityProviderApi } from "./identity-provider.ts";
import { checkProxyAccount } from "./sites/account.ts";
import { proxyApi } from "./sites/proxy.ts";
import { listRenewals, renewSites } from "./sites/renewals.ts";
import { redactOffsite } from "./redact.ts";
import { joinTokenCalls } from "./join-tokens.ts";
import { networkApi } from "./networks.ts";
import { nodeApi } from "./nodes.ts";
import { rebalanceCalls } from "./rebalance.ts";
import { receiverApi } from "./receivers.ts";
import { resourceCalls } from "./resources.ts";
import { secretCalls } from "./secrets.ts";
import { serviceApi } from "./services.ts";
import { confirmingRefusals } from "./confirm-refusals.ts";
import { taskCalls } from "./tasks.ts";
import { teamApi, teamIdOf } from "./teams.ts";
import { volumeCalls } from "./volumes.ts";
import { watch } from "./watch.ts";
import { labelApi } from "./set-label.ts";
import { hasKnownOwner, isOwnedBy } from "../../model/data/volume-access.ts";
import { hasBuilt } from "../../model/team-images.ts";

/**
 * The control API on this manager's own store. Reads are answered from the local state, after a read barrier if
 * they must be linearizable. Writes succeed only on the leader and throw `not-leader` elsewhere; {@link
 * forwardingControl} wraps this API so that it works on every manager.
 */
export function openControl({
  store,
  ...others
}: Omit<ControlModules, "store"> & { readonly store: Store }): ControlApi {
  const modules = { ...others, store: storeForUsers(store) };
  const api: ControlApi = {
    ...bindCalls(modules, {
      ...configCalls,
      ...secretCalls,
      ...explainCalls,
      ...extensionCalls,
      ...joinTokenCalls,
      ...rebalanceCalls,
      ...resourceCalls,
      ...taskCalls,
      ...volumeCalls,
      checkProxyAccount,
      explainScale,
      listRenewals,
      renewSites,
      watch,
    }),
    ...nodeApi(modules),
    ...serviceApi(modules),
    reportUsage: async (request, { caller }) =>
      modules.usage?.report(request, caller.team) ?? make("ReportUsageResponse"),
    copyUsage: async (request) => modules.usage?.copy(request) ?? make("CopyUsageResponse"),
    ...networkApi(modules),
    ...changeApi(modules),
    ...clusterApi(modules),
    ...identityProviderApi(modules),
    ...teamApi(modules),
    ...proxyApi(modules),
    ...labelApi(modules),
    ...accessPortApi(modules),
    ...accessTokenApi(modules),
    ...receiverApi(modules),
    listKeptImages: async ({ consistency }, call) => {
      const view = await readView(modules, consistency, call);
      const team = view.team.get(teamIdOf(view, call.caller.team ?? ""));
      return {
        images: [...view.keptImage.all()].filter(({ imageId }) => !team || hasBuilt(team, imageId)),
      };
    },
    getOffsite: async ({ consistency }, call) => {
      const [offsite] = (await readView(modules, consistency, call)).offsite.all();
      return { offsite: offsite ? redactOffsite(offsite) : null };
    },
    listDataOperations: async ({ consistency }, call) => {
      const view = await readView(modules, consistency, call);
      const { team } = call.caller;
      const isVisible = ({ serviceId, teamId }: DataOperation): boolean =>
        !team ||
        teamId === teamIdOf(view, team) ||
        ownerOf(view.service.get(serviceId)?.spec ?? null) === team;
      return { operations: [...view.dataOperation.all()].filter(isVisible) };
    },
    listVolumeCopies: async ({ consistency, team }, call) => {
      const view = await readView(modules, consistency, call);
      const teamId = teamIdOf(view, team);
      const present = [...view.volumeCopy.all()].filter(hasKnownOwner);
      return { copies: present.filter((copy) => (team ? isOwnedBy(copy, teamId) : copy.isBound)) };
    },
  };
  return confirmingRefusals(api, modules);
}
