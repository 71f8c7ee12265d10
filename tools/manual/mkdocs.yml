site_name: Skep
docs_dir: !ENV SKEP_PAGES
theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.sections, content.code.copy]
markdown_extensions:
  - pymdownx.superfences
  # The same anchors as on GitHub.
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
validation:
  omitted_files: warn
  anchors: warn
not_in_nav: |
  README.md
  /docs/decisions/
  /test/
nav:
  - README.md
  - Start:
      - docs/tutorial.md
      - docs/install.md
      - docs/up.md
      - docs/https.md
      - docs/production.md
      - docs/comparison.md
      - docs/migrating.md
  - Work daily:
      - docs/status.md
      - docs/project.md
      - docs/dashboard.md
      - docs/images.md
      - docs/ci.md
      - docs/secrets.md
      - docs/recipes.md
      - Parts of a project:
          - docs/stacks.md
          - docs/services.md
          - docs/jobs.md
          - docs/sidecars.md
          - docs/probes.md
          - docs/networks.md
          - docs/processes.md
  - Protect the data:
      - docs/volumes.md
      - docs/volume-backups.md
      - docs/off-site.md
      - docs/backup.md
      - docs/planned-stops.md
      - docs/autolock.md
  - Grow:
      - Machines:
          - docs/hosts.md
          - docs/moving-data.md
          - docs/join-tokens.md
          - docs/tunnels.md
      - People:
          - docs/access.md
          - docs/teams.md
          - docs/quotas.md
          - docs/dashboard-login.md
      - Traffic:
          - docs/scaling.md
          - docs/scheduler.md
          - docs/releases.md
          - docs/https-in-front.md
          - docs/own-proxy.md
  - Repair:
      - docs/troubleshooting.md
      - docs/operations.md
      - docs/notifications.md
      - docs/monitoring.md
      - docs/log-store.md
      - docs/addresses.md
      - docs/ca-rotation.md
  - Reference:
      - docs/cli.md
      - docs/cli-reference.md
      - docs/swarmd.md
      - docs/api.md
      - docs/api-reference.md
      - docs/client.md
      - docs/docker-parity.md
      - docs/application-reference.md
      - docs/data-reference.md
      - docs/network-reference.md
      - docs/operations-reference.md
      - docs/dashboard-reference.md
      - docs/failures.md
      - docs/conditions.md
      - docs/sizing.md
      - docs/security.md
      - docs/benchmarks.md
      - docs/glossary.md
      - CHANGELOG.md
      - SECURITY.md
  - Contributing:
      - CONTRIBUTING.md
      - docs/architecture.md
      - docs/decisions/README.md
      - docs/testing.md
      - docs/workarounds.md
      - docs/releasing.md
