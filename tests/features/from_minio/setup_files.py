"""Runs a file of ``setups/`` without a container engine. The target ``minio`` replaces the server's image.

The fixed ports of a file become free ports, and its hosts become 127.0.0.1. Jobs keep the real ``mc``.
"""

import re
import shlex
import shutil
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from tests.features.from_minio.image_process import Container, instruction
from tests.support.certificates import Authority
from tests.support.emulators.aws import program
from tests.support.ports import free_port
from tests.support.waiting import wait_for

FOLDER = Path(__file__).with_name("setups")
_PORT = re.compile(r"(localhost:|minio:|:|_NUMBER=|port: )(9000|9001|9090|8900|3200|3201)\b")


class Setup:
    """The services of a compose file, or the container of a Deployment."""

    def __init__(self, name: str, folder: Path) -> None:
        self._folder = folder
        self.ca = None
        ports: dict[str, int] = defaultdict(free_port)

        def own_port(match: re.Match[str]) -> str:
            return f"{'127.0.0.1:' if match[1].endswith(':') else match[1]}{ports[match[2]]}"

        text = _PORT.sub(own_port, (FOLDER / f"{name}.yaml").read_text())
        document = yaml.safe_load(text.replace("$$", "$"))
        services = document.get("services") or {"minio": _service_of(document)}
        self._server = services.pop("minio")
        self._jobs = services
        if "certificates" in document.get("volumes", ()):
            self._issue_certificate()
        self.container = self._container("minio", self._server)
        environ = self.container.environ
        del environ["BLEEPSTORE_SERVER_PORT"], environ["MINIO_ADDRESS"], environ["MINIO_CONSOLE_ADDRESS"]
        environ["BLEEPSTORE_SERVER_HOST"] = "127.0.0.1"
        if "MINIO_API_PORT_NUMBER" not in environ:  # these stand for the defaults
            environ |= {"MINIO_ADDRESS": f":{ports['9000']}", "MINIO_CONSOLE_ADDRESS": f":{ports['9001']}"}

    def _issue_certificate(self) -> None:
        authority = Authority.issue(self._folder)
        volume = self._folder / "certificates"
        volume.mkdir()
        shutil.copy(authority.certificate, volume / "public.crt")
        Path(shutil.copy(authority.key, volume / "private.key")).chmod(0o600)
        self.ca = shutil.copy(authority.ca, volume / "ca.crt")

    def _container(self, name: str, service: Any) -> Container:
        variables = service.get("environment", {})
        if isinstance(variables, list):
            variables = dict(entry.split("=", 1) for entry in variables)
        container = Container(self._folder / name, variables, target="minio")
        for source, path in (volume.split(":") for volume in service.get("volumes", ())):
            mounted = container.mount(path, bind=source.startswith("."))
            if source == "certificates":
                shutil.copytree(self._folder / source, mounted, dirs_exist_ok=True)
        return container

    @contextmanager
    def up(self) -> Iterator[None]:
        """Start the server, run its hooks, wait until it is healthy, and run the jobs."""
        server = self._server
        container = self.container
        with container.serving(_words(server.get("command")), _words(server.get("entrypoint"))):
            for hook in server.get("post_start", ()):
                _succeed(container, _words(hook["command"]))
            check = server.get("healthcheck", {}).get("test") or ["CMD", *instruction("HEALTHCHECK", "minio")]
            words = ["sh", "-c", check] if isinstance(check, str) else check[1:]
            wait_for(lambda: container.execute(*words).returncode == 0, container.stderr.read_text)
            for name, service in self._jobs.items():
                job = self._container(name, service)
                job.path("/usr/bin/mc").unlink()
                job.path("/usr/bin/mc").symlink_to(program("minio", "mc"))
                _succeed(job, [*_words(service["entrypoint"]), *_words(service["command"])])
                shutil.rmtree(self._folder / name)
            yield


def _service_of(deployment: Any) -> dict[str, Any]:
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    probe = container["readinessProbe"]["httpGet"]
    return {
        "entrypoint": container["command"],
        "environment": {variable["name"]: variable["value"] for variable in container["env"]},
        "post_start": [container["lifecycle"]["postStart"]["exec"]],
        "healthcheck": {"test": ["CMD", "curl", "-f", f"http://127.0.0.1:{probe['port']}{probe['path']}"]},
    }


def _words(command: str | list[str] | None) -> list[str]:
    return shlex.split(command) if isinstance(command, str) else command or []


def _succeed(container: Container, words: list[str]) -> None:
    done = container.execute(*words)
    assert done.returncode == 0, done.stdout + done.stderr
