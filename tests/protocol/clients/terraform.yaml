# Terraform's AWS provider with OpenTofu: 340 MB to fetch, 1.4 GB unpacked.
channels: [conda-forge]
dependencies:
  - opentofu=1.11.5
  - terraform-provider-aws=6.46.0
