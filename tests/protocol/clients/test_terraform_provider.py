"""Terraform's AWS provider, with the configuration of ``docs/start/terraform.md``: `make test-terraform`."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool
from tests.support import code_blocks

INSTALLED = TOOLS / "terraform"
REGISTRY = "registry.opentofu.org"
NOTIFICATION = """
resource "aws_s3_bucket_notification" "lake" {
  bucket = aws_s3_bucket.lake.id
  queue {
    queue_arn     = "arn:bleepstore:sqs::notes:webhook"
    events        = ["s3:ObjectCreated:*"]
    filter_prefix = "raw/"
  }
}
"""
REPORTS = """
resource "aws_s3_bucket_inventory" "lake" {
  bucket                   = aws_s3_bucket.lake.id
  name                     = "daily"
  included_object_versions = "All"
  optional_fields          = ["Size", "ETag"]
  filter { prefix = "raw/" }
  schedule { frequency = "Daily" }
  destination {
    bucket {
      format     = "CSV"
      bucket_arn = aws_s3_bucket.lake.arn
      prefix     = "reports"
    }
  }
}

resource "aws_s3_bucket_analytics_configuration" "lake" {
  bucket = aws_s3_bucket.lake.id
  name   = "ages"
  filter {
    prefix = "raw/"
    tags   = { team = "data" }
  }
  storage_class_analysis {
    data_export {
      destination {
        s3_bucket_destination { bucket_arn = aws_s3_bucket.lake.arn }
      }
    }
  }
}

resource "aws_s3_bucket_metric" "lake" {
  bucket = aws_s3_bucket.lake.id
  name   = "raw"
  filter { prefix = "raw/" }
}

resource "aws_s3_bucket_intelligent_tiering_configuration" "lake" {
  bucket = aws_s3_bucket.lake.id
  name   = "old"
  tiering {
    access_tier = "ARCHIVE_ACCESS"
    days        = 125
  }
}
"""
ENCRYPTION = """
resource "aws_s3_bucket_server_side_encryption_configuration" "lake" {
  bucket = aws_s3_bucket.lake.id
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "aws:kms" }
    bucket_key_enabled = true
  }
}

resource "aws_s3_object" "encrypted" {
  bucket                 = aws_s3_bucket.lake.id
  key                    = "encrypted"
  content                = "secret"
  server_side_encryption = "AES256"
}
"""
REPLICATION = """
resource "aws_s3_bucket" "sides" {
  for_each      = toset(["first-side", "second-side"])
  bucket        = each.key
  force_destroy = true
}

resource "aws_s3_bucket_versioning" "sides" {
  for_each = aws_s3_bucket.sides
  bucket   = each.value.id
  versioning_configuration { status = "Enabled" }
}

resource "aws_s3_bucket_replication_configuration" "sides" {
  depends_on = [aws_s3_bucket_versioning.sides]
  bucket     = aws_s3_bucket.sides["first-side"].id
  role       = "arn:aws:iam::000000000000:role/replication"
  rule {
    status = "Enabled"
    filter {}
    delete_marker_replication { status = "Enabled" }
    destination { bucket = aws_s3_bucket.sides["second-side"].arn }
  }
  rule {
    id       = "tagged"
    priority = 1
    status   = "Enabled"
    filter {
      and {
        prefix = "a/"
        tags   = { keep = "yes" }
      }
    }
    delete_marker_replication { status = "Disabled" }
    destination {
      bucket        = aws_s3_bucket.sides["second-side"].arn
      storage_class = "STANDARD_IA"
    }
  }
}
"""
NO_CHANGES = 0
CHANGES = 2
"""How ``plan -detailed-exitcode`` ends."""


@pytest.fixture
def tofu(environment: dict[str, str], endpoint: Endpoint, tmp_path: Path) -> Tool:
    """OpenTofu in a folder with the files of the page."""
    if not INSTALLED.exists():
        pytest.skip("the provider is large: `make test-terraform` installs it")
    if endpoint.transport != "http":
        pytest.skip("the provider reaches ACCOUNT.localhost by the server as an HTTP proxy")
    folder = tmp_path / "configuration"
    folder.mkdir()
    code_blocks.write(folder, "start/terraform.md")
    page = folder / "main.tf"
    page.write_text(page.read_text().replace("http://localhost:9000", f"http://localhost:{endpoint.port}"))
    # conda-forge's package has the provider where Terraform looks for it, and OpenTofu has another registry.
    (package,) = (INSTALLED / "plugins" / "registry.terraform.io").glob("hashicorp/aws/*/*")
    plugins = tmp_path / "plugins"
    version = plugins / REGISTRY / package.parent.relative_to(package.parents[3])
    version.mkdir(parents=True)
    (version / package.name).symlink_to(package)
    # Names below localhost do not resolve everywhere. Go asks the proxy for all hosts but localhost itself,
    # so no request can leave this machine either.
    proxy = dict.fromkeys(("HTTP_PROXY", "HTTPS_PROXY"), endpoint.url)
    quiet = {"TF_IN_AUTOMATION": "1", "TF_CLI_ARGS": "-no-color", **proxy}
    tofu = Tool([str(INSTALLED / "bin" / "tofu")], {**environment, **quiet}, folder)
    tofu("init", f"-plugin-dir={plugins}")
    return tofu


def test_provider_creates_changes_and_destroys_a_bucket(
    tofu: Tool, s3: Any, covered: Callable[[str, Iterable[str]], None]
) -> None:
    """Wire traps 115, 117 and 118"""
    tofu("apply", "-auto-approve")
    assert s3.get_bucket_tagging(Bucket="lake")["TagSet"] == [{"Key": "team", "Value": "data"}]
    assert s3.get_bucket_versioning(Bucket="lake")["Status"] == "Enabled"
    s3.put_object(Bucket="lake", Key="public/a", Body=b"one")
    s3.put_object(Bucket="lake", Key="public/a", Body=b"two")
    assert tofu.attempt("plan", "-detailed-exitcode").returncode == NO_CHANGES
    page = tofu.folder / "main.tf"
    page.write_text(page.read_text().replace('{ team = "data" }', '{ stage = "live" }'))
    (tofu.folder / "notification.tf").write_text(NOTIFICATION)
    (tofu.folder / "reports.tf").write_text(REPORTS)
    (tofu.folder / "encryption.tf").write_text(ENCRYPTION)
    (tofu.folder / "replication.tf").write_text(REPLICATION)
    tofu("apply", "-auto-approve")
    assert s3.put_object(Bucket="lake", Key="default")["ServerSideEncryption"] == "aws:kms"
    assert s3.get_bucket_tagging(Bucket="lake")["TagSet"] == [{"Key": "stage", "Value": "live"}]
    (rule,) = s3.get_bucket_notification_configuration(Bucket="lake")["QueueConfigurations"]
    assert rule["QueueArn"] == "arn:bleepstore:sqs::notes:webhook"
    (inventory,) = s3.list_bucket_inventory_configurations(Bucket="lake")["InventoryConfigurationList"]
    assert inventory["Filter"] == {"Prefix": "raw/"}
    assert tofu.attempt("plan", "-detailed-exitcode").returncode == NO_CHANGES
    tofu("destroy", "-auto-approve")
    assert "lake" not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    covered("Terraform AWS provider itself", ["apply", "plan without changes", "change of tags", "destroy"])
