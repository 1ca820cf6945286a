"""The plugin for ``metadata.engine: raft``."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataEngine
from bleepstore.plugin import (
    BackgroundTask,
    CommandSpec,
    Context,
    MetadataSpec,
    ProblemCheck,
    SectionSpec,
    StorageWrapper,
    hookimpl,
)
from bleepstore.settings import Settings

from bleepstore_metadata_raft.settings import ClusterSettings, RaftSettings

ACTIONS = {
    "dev": "run a cluster on this machine until Ctrl-C",
    "status": "show the state of the nodes and the Raft log, and any problems",
    "join": "prepare this machine to join the cluster or to replace a dead node",
    "drain": "move a running node's files to the other nodes",
    "remove": "remove a node that will not return",
    "finish-upgrade": "raise the feature level after all nodes have been upgraded",
    "restart-log": "restart a Raft log that has lost entries, from the most up-to-date node",
    "rescue-log": "let the Raft log admit new nodes after half of the nodes were lost",
    "export": "copy everything into a data directory for a single server",
    "leave": "recover from one node's data after most nodes are lost",
}
"""The actions of ``bleepstore cluster``."""
EXAMPLES = (
    "bleepstore cluster dev ./try-it --port 9000  # three nodes on this machine",
    "bleepstore cluster status --config node.yaml",
    "bleepstore cluster drain node-3 --config node.yaml  # before you stop the node",
    "bleepstore cluster remove node-3 --config node.yaml  # after you have stopped it",
    "bleepstore cluster join ./data --config node.yaml  # on the new machine",
    "bleepstore cluster finish-upgrade --config node.yaml",
    "bleepstore cluster restart-log --config node.yaml",
    "bleepstore cluster rescue-log --config node.yaml",
    "bleepstore cluster export ./single --config node.yaml",
    "bleepstore cluster leave ./data --config node.yaml",
)


def build(context: Context) -> MetadataEngine:
    """Create the engine. Raises ConfigError."""
    from bleepstore.sqlite.snapshot import SnapshotEngine, why_read_only

    from bleepstore_metadata_raft.engine import RaftEngine
    from bleepstore_metadata_raft.settings_check import check_cluster

    # A program that embeds the server and the commands on a store do not call ``RaftSpec.check``.
    check_cluster(context.settings)
    cluster: ClusterSettings = context.settings.sections["cluster"]
    section: RaftSettings = context.section
    if why := why_read_only(section.path):
        return SnapshotEngine(section.path, why, durable=False)
    return RaftEngine(section.path, cluster)


class RaftSpec(MetadataSpec):
    """The core calls these methods at the start of a server: see ``bleepstore.cli.cluster_spec``."""

    def check(self, settings: Settings) -> Iterable[str]:
        from bleepstore_metadata_raft.network.internal_http.tls import check_tls
        from bleepstore_metadata_raft.settings_check import check_cluster, cluster_warnings

        check_cluster(settings)
        cluster: ClusterSettings = settings.sections["cluster"]
        check_tls(cluster)
        return cluster_warnings(cluster)

    def complete_shared_file(self, settings: Settings) -> tuple[Settings, list[str]]:
        from bleepstore_metadata_raft.settings_check import complete_shared_file

        return complete_shared_file(settings)

    def port_conflict(self, settings: Settings, host: str, port: int, *, is_default: bool) -> str:
        from bleepstore_metadata_raft.network.node_ports import port_conflict

        return port_conflict(settings, host, port, is_default=is_default)

    def banner_lines(self, settings: Settings) -> Iterable[str]:
        from bleepstore_metadata_raft.status.node_banner import banner_lines

        return banner_lines(settings)


class RaftPlugin:
    """Clusters of several nodes."""

    name = "raft"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_metadata_engines(self) -> Iterable[MetadataSpec]:
        return (RaftSpec(name="raft", build=build, section=RaftSettings),)

    @hookimpl
    def bleepstore_storage_wrappers(self, context: Context) -> Iterable[StorageWrapper]:
        """The wrapper that keeps copies of files on several nodes."""
        if context.settings.metadata.engine != self.name:
            return ()
        from bleepstore_metadata_raft.files.tasks import wrapper

        return (wrapper(context.settings),)

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        """The server for requests of other nodes, and the repair of copies."""
        if context.settings.metadata.engine != self.name:
            return ()
        from bleepstore_metadata_raft.files.tasks import may_be_shared, probe_storage, repair, serve

        tasks = [
            BackgroundTask(name="internal HTTP", run=serve, per="node"),
            BackgroundTask(name="repair", run=repair, per="node"),
        ]
        if may_be_shared(context.settings):
            tasks.append(BackgroundTask(name="storage probe", run=probe_storage, per="node"))
        return tasks

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        """The checks of this node's place in the cluster."""
        if context.settings.metadata.engine != self.name:
            return ()
        from bleepstore_metadata_raft.files.place_guard import place_problems
        from bleepstore_metadata_raft.files.tasks import file_problems
        from bleepstore_metadata_raft.problems.node_problems import LogCopies, service_problems
        from bleepstore_metadata_raft.problems.other_stores import other_store_problems
        from bleepstore_metadata_raft.problems.postgres_problems import postgres_problems
        from bleepstore_metadata_raft.problems.single_writer import single_writer_problems
        from bleepstore_metadata_raft.problems.site_problems import site_problems
        from bleepstore_metadata_raft.problems.tls_problems import certificate_check, encryption_problems
        from bleepstore_metadata_raft.problems.unfinished_upgrade import upgrade_problems

        checks = [
            ProblemCheck(name="service of the node", run=service_problems),
            ProblemCheck(name="copies of the log", run=LogCopies().problems),
            ProblemCheck(name="PostgreSQL as the log", run=postgres_problems),
            ProblemCheck(name="stores of the peers", run=other_store_problems),
            ProblemCheck(name="storage of the members", run=place_problems),
            ProblemCheck(name="preconditions of the cloud", run=single_writer_problems),
            ProblemCheck(name="copies of files", run=file_problems),
            ProblemCheck(name="weights and zones", run=site_problems),
            ProblemCheck(name="feature level of the cluster", run=upgrade_problems),
            ProblemCheck(name="encryption between nodes", run=encryption_problems),
        ]
        if (certificate := context.settings.sections["cluster"].tls.certificate) is not None:
            checks.append(certificate_check(certificate))
        return checks

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Add the problems of the other nodes to the status."""
        if services.settings.metadata.engine != self.name:
            return
        from bleepstore_metadata_raft.engine import RaftEngine
        from bleepstore_metadata_raft.files.reports.node_shares import MembersWithShares

        if isinstance(services.metadata, RaftEngine):
            replicas = 0 if services.storage.capabilities.shared else services.settings.storage.replicas
            services.problems.other_nodes = MembersWithShares(services.metadata.client, replicas)

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The command ``bleepstore cluster ACTION``. Each action is a module in ``cli/``."""
        actions = [
            CommandSpec(
                name=name,
                help=text,
                module=f"{__package__}.cli.{name.replace('-', '_')}",
                store=name != "dev",
            )
            for name, text in ACTIONS.items()
        ]
        return (
            CommandSpec(
                name="cluster",
                help="try out and operate a multi-node cluster",
                actions=actions,
                group="Server",
                examples=EXAMPLES,
            ),
        )

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return (SectionSpec(name="cluster", section=ClusterSettings),)


plugin = RaftPlugin()
