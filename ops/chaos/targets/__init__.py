"""Where nodes run, and how they are killed, frozen and cut off there. Each target makes a Fleet."""
