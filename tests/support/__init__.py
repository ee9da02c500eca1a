"""What the system tests share. A test file imports from here, never from another test file."""
