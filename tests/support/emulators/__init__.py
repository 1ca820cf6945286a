"""Services that replace clouds, brokers and key services in tests."""
