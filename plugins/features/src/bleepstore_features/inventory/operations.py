"""The operations for the inventory configurations of a bucket."""

from bleepstore.app.feature import lazy
from bleepstore.s3.bucket.identified_configurations import IdentifiedConfigurations
from bleepstore.xml.shapes import InventoryConfiguration, ListInventoryConfigurationsResult

from bleepstore_features.inventory import INVENTORY

CONFIGURATION = IdentifiedConfigurations(
    name=INVENTORY,
    shape=InventoryConfiguration,
    listing=ListInventoryConfigurationsResult,
    check=lazy("bleepstore_features.inventory.checks.check"),
)
