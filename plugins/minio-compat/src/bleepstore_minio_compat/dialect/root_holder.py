"""A name that the dialect needs without the admin calls, which take 8 MB."""

ROOT_HOLDER = "root@service-accounts"
